// Like failover.py, with ioredis, which learns the other Sentinels from the first. node failover.mjs MODULES CA TOKEN PORT=PID...
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
const [modules, ca, token, ...nodes] = process.argv.slice(2)
const Redis = createRequire(modules + '/')('ioredis')
const pids = new Map(nodes.map(word => word.split('=').map(Number)))
const tls = { ca: readFileSync(ca) }
const clients = [2, 3].map(protocol => new Redis({
  name: 'any name', sentinels: [{ host: '127.0.0.1', port: [...pids.keys()][0] }], protocol, maxRetriesPerRequest: null,
  password: token, sentinelPassword: token, tls, sentinelTLS: tls, enableTLSForSentinelMode: true,
}).on('error', () => {}))

const keys = Array.from({ length: 30 }, (_, n) => 'node:' + n)
for (const db of clients) await db.mset(keys.flatMap(key => [key, 1]))
const [cursor, page] = await clients[0].scan(0, 'MATCH', 'node:*')
const seen = new Set(page)
const port = clients[0].stream.remotePort
process.kill(pids.get(port), 'SIGKILL')
for (let next = cursor, more; next !== '0'; more.forEach(key => seen.add(key))) [next, more] = await clients[0].scan(next, 'MATCH', 'node:*')
assert.deepEqual(seen, new Set(keys))
for (const db of clients) {
  assert.deepEqual([await db.setex('node', 100, 'after'), await db.get('node')], ['OK', 'after'])
  db.disconnect()
}
console.log('killed', port)
