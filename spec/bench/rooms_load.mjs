// The clients of rooms_load.lua: node rooms_load.mjs ROOMS ADDRESS... Each writes once. Then they run as many commands as standard input says.
// They use the client that the nodes serve. A command begins when the room has seen the last one, so each causes an update of its own.
import { createRequire } from 'node:module'
import { text } from 'node:stream/consumers'

const [rooms, ...addresses] = process.argv.slice(2), SEATS = 10, TEXT = 'x'.repeat(32)
const WebSocket = createRequire(`${process.cwd()}/build/npm/`)('ws')
const source = await (await fetch(`http://${addresses[0]}/client.js`)).text()
const { connect } = await import(`data:text/javascript,${encodeURIComponent(source)}`)

let onResult = () => {}
const clients = await Promise.all(Array.from({ length: rooms * SEATS }, (_, id) => new Promise((resolve, reject) => {
  const db = connect(addresses[id % addresses.length], { WebSocket, discover: false, timeout: 120000, ttl: 600000 })
  db.rooms.room.live([Math.floor(id / SEATS)], () => {
    resolve(db)
    onResult()
  }, reject)
})))

/** @param {number} count */
async function run(count) {
  for (let i = 0; i < count; i++) {
    const id = i % rooms * SEATS + Math.floor(i / rooms) % SEATS
    let missing = SEATS
    await Promise.all([new Promise(resolve => { onResult = () => --missing || resolve() }), clients[id].rooms.say(id, TEXT)])
  }
}

await run(clients.length)
await run(Number(await text(process.stdin)))
process.exit(0)
