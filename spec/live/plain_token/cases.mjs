// For run.sh: node cases.mjs FOLDER. TIDELOCK_TOKEN may only read, so a refused write shows that the node has got it.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'

const folder = process.argv[2], { env } = process, token = env.TIDELOCK_TOKEN
const { connect } = await import(`${folder}/client.mjs`)
const sends = db => assert.rejects(db.kv.set('a', 1), /the token reader/)

for (const options of [{}, { token: () => token }, { guest: true }]) assert.throws(() => connect(undefined, options), /without TLS.*insecure/)
assert.throws(() => connect('127.0.0.1:7301,127.0.0.1.example:7301'), /without TLS/)
await sends(connect(undefined, { insecure: true }))

for (const insecure of [false, true]) {
  const sockets = []
  class WebSocket extends createRequire(`${folder}/`)('ws') {
    constructor(...args) { sockets.push(super(...args)) }
  }
  const db = connect('127.0.0.1:7301', { insecure, WebSocket })
  await sends(db)
  sockets[0].terminate()
  await sends(db)
  assert.equal(sockets.some(one => one.url.includes('192.0.2.1')), insecure)
}

env.TIDELOCK_TLS_CA = `${folder}/crt`
await sends(connect())
assert.throws(() => connect('http://127.0.0.1:7301'), /asks for TLS/)
env.TIDELOCK_TLS_CA = ''
assert.throws(() => connect(), /TIDELOCK_TLS_CA is empty/)
delete env.TIDELOCK_TLS_CA

delete env.TIDELOCK_TOKEN
const db = connect()
await assert.rejects(db.logIn(token), /without TLS/)
await db.kv.set('a', 1)

globalThis.location = new URL('http://192.0.2.1:7301/files/')
await sends(connect(location.origin, { token }))
assert.throws(() => connect('192.0.2.1:7302', { token }), /without TLS/)
process.exit()
