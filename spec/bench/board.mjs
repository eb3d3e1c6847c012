// What a viewer of a board of 500 cards receives, and how long its commands take, while another client edits five cards a second.
//
//   make bench-board       (or: node spec/bench/board.mjs BINARY SECONDS)
//
// The viewer uses the client that the node serves, through a proxy with 1.6 Mbit/s and a round trip of 40 ms.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import net from 'node:net'
import { tmpdir } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'

const [binary, seconds = 20] = process.argv.slice(2), BYTES_PER_MS = 200, DELAY_MS = 20
const WebSocket = createRequire(`${process.cwd()}/build/npm/`)('ws'), folder = mkdtempSync(`${tmpdir()}/board-`)
let received = 0

async function listen(onConnection) {
  const server = net.createServer({ noDelay: true }, onConnection).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return server
}

function shape(from, to) {
  let freeAt = 0, sent = Promise.resolve()
  from.on('error', () => {}).on('close', () => to.destroy()).on('data', data => {
    for (let at = 0; at < data.length; at += 1400) {
      const packet = data.subarray(at, at + 1400)
      const due = (freeAt = Math.max(freeAt, performance.now()) + packet.length / BYTES_PER_MS) + DELAY_MS
      sent = sent.then(() => sleep(Math.max(0, due - performance.now()))).then(() => to.write(packet))
    }
  })
}

const spare = await listen(), { port } = spare.address(), address = `127.0.0.1:${port}`
await once(spare.close(), 'close')
execFileSync('sh', ['spec/support/founder.sh', binary, `${folder}/data`])
const node = spawn(binary, ['start', '--id', '1', '--data', `${folder}/data`, '--listen', address, '--cluster', `1=${address}`,
  '--trust-local', '--machine', 'spec/live/clients/board.lua'], { stdio: 'ignore' })
process.on('exit', () => {
  node.kill('SIGKILL')
  rmSync(folder, { recursive: true, maxRetries: 5 })
})
await once(spawn(binary, ['status', '--wait', '--to', address], { stdio: 'ignore' }), 'exit')
writeFileSync(`${folder}/client.mjs`, await (await fetch(`http://${address}/client.js`)).text())
const { connect } = await import(`${folder}/client.mjs`)
const proxy = await listen(near => {
  const far = net.connect({ port, host: '127.0.0.1', noDelay: true }).on('data', data => { received += data.length })
  shape(near, far)
  shape(far, near)
})

const editor = connect(address, { WebSocket }), viewer = connect(`127.0.0.1:${proxy.address().port}`, { WebSocket, discover: false })
const times = []
let size = 0, edits = 0
viewer.board.ranked.live([], cards => { size = Buffer.byteLength(JSON.stringify(cards)) })
viewer.board.count.live(['other'], () => {})
await viewer.board.vote(1)
received = 0
const editing = setInterval(() => editor.board.vote(1 + ++edits * 137 % 500), 200)
for (const end = performance.now() + seconds * 1000; performance.now() < end; await sleep(930)) {
  const began = performance.now()
  await viewer.board.vote(1 + ++edits * 137 % 500)
  times.push(Math.round(performance.now() - began))
}
clearInterval(editing)
times.sort((a, b) => a - b)
console.log(`The result has ${size} bytes. The viewer got ${Math.round(received / edits)} bytes for each of ${edits} edits.`)
console.log(`Its ${times.length} commands took ${times[times.length >> 1]} ms (${times[0]} to ${times.at(-1)}).`)
process.exit(0)
