// The hooks of the installed package, in React and against a node that runs examples/kv.lua: node react.mjs ADDRESS
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { Activity, StrictMode, createElement as h, useLayoutEffect } from 'react'
import renderer from 'react-test-renderer'
import WebSocket from 'ws'
import { connect } from 'tidelock'
import { useLive, useSession } from 'tidelock/react'

const complain = console.error
console.error = (...words) => /react-test-renderer is deprecated/.test(words[0]) || complain(...words)
const sent = []
class Recording extends WebSocket {
  send(message) { sent.push(String(message)); super.send(message) }
}
const count = name => sent.filter(message => message.includes(`"${name}"`)).length
const db = connect(process.argv[2], { WebSocket: Recording }), writer = connect(process.argv[2])
const text = ({ loading, value, error }) => loading ? 'loading' : error ? error.code : String(value.id ?? value)

const root = renderer.create(null), commits = []
const screen = () => [root.toJSON() ?? []].flat().join(' ')
function Shown({ result }) {
  useLayoutEffect(() => { commits.push(screen()) })
  return text(result)
}
const Value = ({ name }) => h(Shown, { result: useLive(db.kv.get, { key: name }) })
const Session = () => h(Shown, { result: useSession(db) })
const render = (...children) => root.update(h(StrictMode, null, ...children))
const values = (...names) => names.map(name => h(Value, { name }))
async function shows(expected) {
  for (const end = Date.now() + 30000; screen() !== expected; await sleep(5)) assert(Date.now() < end, `"${screen()}" is not "${expected}"`)
}

await writer.batch([['kv.set', ['a', 0]], ['kv.set', ['b', 0]], ['kv.set', ['c', 'other']]])
await db.kv.count()
render(...values('a', 'b', 'a'))
await shows('0 0 0')
assert.equal(commits[0], 'loading loading loading')
assert.equal(count('tidelock.live'), 2, 'StrictMode and identical hooks add no subscription')

commits.length = 0
for (let i = 0; i < 30; i++) await writer.batch([['kv.incr', ['a']], ['kv.incr', ['b']]])
await shows('30 30 30')
assert.deepEqual(commits.filter(line => new Set(line.split(' ')).size > 1), [], 'no commit shows half of a batch')

commits.length = 0
render(...values('a', 'c', 'a'))
await shows('30 other 30')
assert.deepEqual([...new Set(commits)], ['30 loading 30', '30 other 30'], 'new arguments never show the old value')
assert.deepEqual([count('tidelock.live'), count('tidelock.unwatch')], [3, 1])

await writer.kv.del('c')
await shows('30 NOT_FOUND 30')
await writer.kv.set('c', 'back')
await shows('30 back 30')

const withActivity = mode => render(...values('a'), h(Activity, { mode }, ...values('b')))
withActivity('visible')
await shows('30 30')
const stops = count('tidelock.unwatch')
withActivity('hidden')
while (count('tidelock.unwatch') === stops) await sleep(5)
await writer.batch([['kv.incr', ['a']], ['kv.incr', ['b']]])
await shows('31')
commits.length = 0
withActivity('visible')
await shows('31 31')
assert(!commits.includes('31 30'), 'a hidden component does not return with its old value')

render(h(Session))
const first = await db.currentSession()
await shows(first.id)
assert.equal(count('tidelock.unwatch'), count('tidelock.live'), 'unmounted hooks leave no subscription')
await writer.call('tidelock.session_end', [first.id])
await db.kv.incr('a').catch(() => {})
const second = await db.currentSession()
assert.notEqual(second.id, first.id)
await shows(second.id)

let reachable = false
const late = connect(process.argv[2], { WebSocket: class extends WebSocket {
  constructor(url) {
    if (!reachable) throw new Error('refused')
    super(url)
  }
} })
let problem
render(h(() => {
  const result = useLive(late.kv.get, ['a'])
  problem ??= result.error
  return text(result)
}))
await shows('NO_LEADER')
assert(problem.message.includes(process.argv[2]) && !problem.ended, problem.message)
reachable = true
await shows('32')

await Promise.all([late.close(), db.close(), writer.close()])
render(h(Session), ...values('a'))
await shows('CLOSED CLOSED')
root.unmount()
console.log('ok')
