// Stock clients leave a leader that hangs, because the other nodes announce its successor. node hung_leader.mjs MODULES CA TOKEN PORT=PID...
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
const [modules, ca, password, ...nodes] = process.argv.slice(2)
const require = createRequire(modules + '/'), Redis = require('ioredis'), { createSentinel } = require('redis')
const pids = new Map(nodes.map(word => word.split('=').map(Number)))
const [leader, ...followers] = [...pids.keys()].map(port => ({ host: '127.0.0.1', port }))
const tls = { ca: readFileSync(ca) }, ignore = () => {}
const until = async condition => { while (!await condition()) await sleep(20) }

const listener = new Redis({ ...followers[0], password, tls, connectionName: 'own' }), heard = []
listener.on('message', (...words) => heard.push(words.join(' '))).on('pmessage', (...words) => heard.push(words.join(' ')))
assert.equal(await listener.subscribe('+switch-master', '+sdown'), 2)
assert.equal(await listener.psubscribe('[-+]sl*', '-*', '*'), 5)
assert.equal(await listener.punsubscribe('*'), 4)

// One of each library asks the leader first, and so needs the timeouts that the manual names.
const io = [[leader, ...followers], followers].map(sentinels => new Redis({
  name: 'tidelock', sentinels, failoverDetector: true, sentinelCommandTimeout: 2000, maxRetriesPerRequest: null,
  password, sentinelPassword: password, tls, sentinelTLS: tls, enableTLSForSentinelMode: true,
}).on('error', ignore))
const socket = { tls: true, ...tls }
const official = await Promise.all([
  [[leader, ...followers], { pingInterval: 500, socket: { ...socket, socketTimeout: 2000, connectTimeout: 2000 } }], [followers, { socket }],
].map(([sentinelRootNodes, options]) => createSentinel({
  name: 'any name', sentinelRootNodes, nodeClientOptions: { password, socket }, sentinelClientOptions: { password, ...options },
}).on('error', ignore).connect()))
for (const db of [...io, ...official]) await db.set('hung', 'before')
await until(() => io.every(db => db.connector.failoverDetector?.sentinels.every(one => one.client.condition?.subscriber)))

const port = io[0].stream.remotePort
const moved = io.map(db => once(db, 'ready').catch(ignore))
heard.length = 0
process.kill(pids.get(port), 'SIGSTOP')
await Promise.all(moved)
await until(() => official.every(db => (db.getMasterNode()?.port ?? port) !== port))
for (const db of [...io, ...official]) assert.deepEqual([await db.set('hung', 'after'), await db.get('hung')], ['OK', 'after'])

if (port !== followers[0].port) {
  await until(() => heard.length >= 6)
  const from = `127.0.0.1 ${port}`, to = `127.0.0.1 ${heard[0].split(' ').at(-1)}`
  assert.notEqual(from, to)
  assert.deepEqual(heard.slice(0, 6), ['mymaster', 'tidelock', 'own'].flatMap(name =>
    [`+switch-master ${name} ${from} ${to}`, `[-+]sl* +slave slave 127.0.0.1:${port} ${from} @ ${name} ${to}`]))
}
process.kill(pids.get(port), 'SIGKILL')
console.log('killed', port)
process.exit()
