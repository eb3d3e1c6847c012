// A thousand WebSocket clients with sessions on three nodes, in rooms of ten. Each follows its room by a live query, and writes to it:
// first at a fixed total rate, then as soon as its last command has returned. An error, or a lost or duplicated write, ends the run.
//
//   make bench-clients       (or: node spec/bench/clients.mjs BINARY SECONDS RATE)
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import net from 'node:net'
import { tmpdir } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'

const [binary, seconds, rate] = process.argv.slice(2), ROOMS = 100, SEATS = 10, TEXT = 'x'.repeat(32), US_PER_TICK = 10000
const WebSocket = createRequire(`${process.cwd()}/build/npm/`)('ws'), folder = mkdtempSync(`${tmpdir()}/clients-`)

const spares = [1, 2, 3].map(() => net.createServer().listen(0, '127.0.0.1'))
await Promise.all(spares.map(spare => once(spare, 'listening')))
const addresses = spares.map(spare => `127.0.0.1:${spare.address().port}`), members = addresses.map((one, i) => `${i + 1}=${one}`).join()
await Promise.all(spares.map(spare => once(spare.close(), 'close')))
for (const i of addresses.keys()) execFileSync('sh', ['spec/support/founder.sh', binary, `${folder}/n${i}`])
const nodes = addresses.map((address, i) => spawn(binary, ['start', '--id', `${i + 1}`, '--data', `${folder}/n${i}`, '--listen', address,
  '--trust-local', '--cluster', members, '--machine', 'spec/bench/rooms.lua'], { stdio: 'ignore' }))
process.on('SIGINT', () => process.exit(130)).on('SIGTERM', () => process.exit(143)).on('exit', () => {
  for (const node of nodes) node.kill('SIGKILL')
  rmSync(folder, { recursive: true, maxRetries: 5 })
})
execFileSync(binary, ['status', '--wait', '--to', addresses.join()])
writeFileSync(`${folder}/client.mjs`, await (await fetch(`http://${addresses[0]}/client.js`)).text())
const { connect } = await import(`${folder}/client.mjs`)

function fail(error) {
  console.error(error ?? 'a session was lost')
  process.exit(1)
}

let commands = [], delays = []
// `sent` has the time of each write of the client. `seen` has, by seat, how many writes its live query has shown.
const clients = Array.from({ length: ROOMS * SEATS }, (_, id) => ({ id, room: Math.floor(id / SEATS), sent: [], seen: Array(SEATS).fill(0),
  db: connect(addresses[id % 3], { WebSocket, discover: false, timeout: 30000, onSessionLost: fail }) }))
for (const client of clients) client.db.rooms.room.live([client.room], seats => {
  for (const { id, count } of Object.values(seats)) {
    const { sent } = clients[id], seen = client.seen[id % SEATS]
    if (count < seen || count > sent.length) fail(`client ${id} sent ${sent.length} writes, but ${client.id} saw ${seen} and then ${count}`)
    if (id !== client.id) for (let i = seen; i < count; i++) delays.push(performance.now() - sent[i])
    client.seen[id % SEATS] = count
  }
}, fail)

async function write({ id, db, sent }) {
  const began = performance.now()
  sent.push(began)
  await db.rooms.say(id, TEXT).catch(fail)
  commands.push(performance.now() - began)
}

const stat = pid => readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ')
const cpuUs = pid => stat(pid).slice(11, 13).reduce((sum, ticks) => sum + ticks * US_PER_TICK, 0)
const cpu = () => [nodes.reduce((sum, node) => sum + cpuUs(node.pid), 0), cpuUs(process.pid)]
const percentiles = list => [0.5, 0.99].map(share => Float64Array.from(list).sort()[Math.ceil(list.length * share) - 1].toFixed(1))
const allSeen = () => clients.every(({ room, seen }) => seen.every((count, seat) => count === clients[room * SEATS + seat].sent.length))

/** Runs `load` for each client, and waits until every client has seen all writes of its room. Resolves to a row of the table. */
async function measure(name, load) {
  commands = []
  delays = []
  const before = cpu(), began = performance.now()
  await Promise.all(clients.map(client => load(client, began, began + seconds * 1000)))
  const ms = performance.now() - began
  for (; !allSeen(); await sleep(10)) assert(performance.now() < began + ms + 10000, 'an acknowledged write did not reach its room')
  const [ofNodes, ofClients] = cpu().map((us, i) => us - before[i]), perCommand = us => Math.round(us / commands.length)
  return `| ${[name, Math.round(commands.length / ms * 1000), ...percentiles(commands), ...percentiles(delays), perCommand(ofNodes),
    perCommand(ofClients), (ofNodes / ms / 1000).toFixed(2), (ofClients / ms / 1000).toFixed(2)].join(' | ')} |`
}

for (let i = 0; i < 3; i++) await measure('warm-up, which also opens the sessions', write)
console.log('| Load | Commands/s | Command: p50 ms | p99 | Seen by the others: p50 ms | p99 | CPU us per command: nodes | clients |'
  + ' Cores: nodes | clients |\n|---|---|---|---|---|---|---|---|---|---|')
// The factor scatters the turns of a room's clients, so that each write causes an update of its own.
console.log(await measure(`${rate} a second`, async (client, began, ends) => {
  const writes = []
  for (let turn = client.id * 137 % clients.length, due; (due = began + turn * 1000 / rate) < ends; turn += clients.length)
    writes.push(sleep(Math.max(0, due - performance.now())).then(() => write(client)))
  await Promise.all(writes)
}))
console.log(await measure('highest', async (client, _, ends) => { while (performance.now() < ends) await write(client) }))
for (const { db, room } of clients) await db.rooms.room(room)
assert(allSeen(), 'a write was lost')
console.log('\nNo write was lost or duplicated. One JavaScript thread runs all clients: near one core, it is the bottleneck.')
process.exit(0)
