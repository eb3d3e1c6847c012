// Writes or reads one value, with the JavaScript client or with ioredis. FILE's folder has node_modules, and the client as client.mjs.
// Each line of the input gives the seconds of a turn, and gets the CPU seconds of one call.
//
//   node client.mjs tidelock|redis PORT write|read text|bytes|rows FILE
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname } from 'node:path'
import { createInterface } from 'node:readline'

const [system, port, operation, kind, file] = process.argv.slice(2)
const content = readFileSync(file)
const value = kind === 'bytes' ? content : kind === 'rows' ? JSON.parse(content.toString()) : content.toString()

/** @typedef {{ write: () => Promise<unknown>, read: () => Promise<any>, close: () => void }} Client */

/** @returns {Promise<Client>} */
async function openTidelock() {
  const { connect } = await import(`${dirname(file)}/client.mjs`)
  const db = connect(`127.0.0.1:${port}`, { timeout: 60000 })
  return { write: () => db.paths.set('key', value), read: () => db.paths.get('key'), close: () => db.close() }
}

/** @returns {Client} */
function openRedis() {
  const { Redis } = createRequire(file)('ioredis')
  const db = new Redis(Number(port), '127.0.0.1')
  return {
    write: () => db.set('key', kind === 'rows' ? JSON.stringify(value) : value),
    read: () => kind === 'bytes' ? db.getBuffer('key') : kind === 'rows' ? db.get('key').then(JSON.parse) : db.get('key'),
    close: () => db.disconnect(),
  }
}

const client = system === 'tidelock' ? await openTidelock() : openRedis()
const work = operation === 'write' ? client.write : client.read
if (operation === 'read') await client.write()

for await (const seconds of createInterface({ input: process.stdin })) {
  const deadline = performance.now() + Number(seconds) * 1000, before = process.cpuUsage()
  let count = 0, result
  do {
    result = await work()
    count++
  } while (performance.now() < deadline)
  const used = process.cpuUsage(before)
  if (operation === 'write') result = await client.read()
  assert.deepEqual(kind === 'bytes' ? Buffer.from(result) : result, value, 'wrong result')
  console.log((used.user + used.system) / 1e6 / count)
}
client.close()
