// For request_ids_spec.lua: node request_ids.mjs FOLDER ADDRESS. FOLDER has client.mjs and the package ws.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'

const [folder, address] = process.argv.slice(2)

// This copy of the client exposes its connections, so that the test need not send four billion requests.
const connections = globalThis.connections = []
const source = readFileSync(`${folder}/client.mjs`, 'utf8')
writeFileSync(`${folder}/exposed.mjs`, source.replace('lastId = 0', 'lastId = (globalThis.connections.push(this), 0)'))
const db = (await import(`${folder}/exposed.mjs`)).connect(address, { timeout: 30_000 })

// Resolves once the live query has shown that value.
function shows(key, wanted) {
  return new Promise(resolve => db.live('kv.get', [key], value => value === wanted && resolve()))
}

await db.call('kv.set', ['old', 'first'])
await shows('old', 'first')
const connection = connections.at(-1)
const [liveId] = connection.streams.keys()

connection.lastId = 2 ** 32 - 3
for (let i = 0; i < 10; i++) await db.call('kv.set', ['new', i])
assert.ok(connection.lastId < 1000)

connection.lastId = liveId - 1 // the next request would get the id of the open live query
await shows('new', 9)
assert.equal(connection.streams.size, 2)
await Promise.all([shows('old', 'second'), db.call('kv.set', ['old', 'second'])])
assert.equal(connection.closed, false)
await db.close()
