// For closing_javascript_spec.lua: node closing.mjs CLIENT SEED FAULT LINGERS PID ADDRESS...
// Closes clients at random moments of their lives, and counts what they leave. PID is the node at the first address, which FAULT
// (none, SIGSTOP or SIGKILL) strikes during the first life. LINGERS is true if sockets may stay for as long as that node is frozen.
import assert from 'node:assert/strict'
import { createHook } from 'node:async_hooks'
import { readdirSync, readlinkSync } from 'node:fs'
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'

const [client, seed, fault, lingers, pid, ...addresses] = process.argv.slice(2)
const { connect } = await import(client)
const LIVES = 12

let state = Number(seed) * 7919
const random = () => (state = state * 48271 % 2147483647) / 2147483647
const ignore = () => {}

// Node's own list lacks the timers that were unref'd, and does not tell who made one.
const timers = new Set()
Error.stackTraceLimit = 12
createHook({
  init(_id, type, _trigger, timer) {
    if (type !== 'Timeout') return
    const caller = new Error().stack.split('\n').slice(2).find(line => !/node:(internal\/)?(timers|async_hooks)/.test(line))
    if (caller?.includes(client)) timers.add(timer)
  },
}).enable()

function countSockets() {
  const target = fd => {
    try {
      return readlinkSync(`/proc/self/fd/${fd}`)
    } catch {
      return '' // the descriptor of the listing itself
    }
  }
  const descriptors = readdirSync('/proc/self/fd').filter(fd => target(fd).startsWith('socket:'))
  return descriptors.length + process.getActiveResourcesInfo().filter(kind => kind.startsWith('TCP')).length
}

async function live(number) {
  const given = [addresses, addresses.slice(0, 1), [addresses[0].replace('127.0.0.1', 'localhost')], [...addresses].reverse()][number % 4]
  const db = connect(given, { timeout: 60_000 }), key = `${seed}-${number}`
  db.live('c.count', [key], ignore, ignore)
  db.watch('c.added', ignore, { onError: ignore })
  db.work('c.missing', ignore, { onError: ignore })
  const claim = { acquire: () => ({ token: 0, ttl: 60_000 }), holder: ['c.count', ['never']], renew: ignore }
  const holding = db.whileHolding(claim, ({ signal }) => new Promise(resolve => signal.addEventListener('abort', resolve)))
  const calling = (async () => {
    for (;;) {
      await db.c.add(key)
      await sleep(20)
    }
  })()
  const ended = Promise.allSettled([holding, calling])
  if (number === 0 && fault !== 'none') {
    await db.c.add(key)
    process.kill(Number(pid), fault)
  }
  await sleep((fault === 'SIGSTOP' ? 2500 : 300) ** random()) // the short phases are at the beginning
  await db.close()
  await turn()
  assert.equal([...timers].filter(timer => !timer._destroyed).length, 0, `life ${number} left a timer`)
  await ended
}

const before = countSockets()
for (let number = 0; number < LIVES; number++) await live(number)
assert(timers.size >= LIVES, 'the timers of the client were not seen')
if (lingers === 'true') process.kill(Number(pid), 'SIGCONT')
for (const end = Date.now() + 20_000; countSockets() > before && Date.now() < end;) await sleep(10) // a closing handshake needs an answer
assert.equal(countSockets(), before, 'sockets were left')
console.log('nothing is left')
