// For client_identity_spec.lua: node identity.mjs CASE PORT_A PORT_B PORT_C READ_TOKEN_OF_A FOLDER. A and B are clusters of dev.
// FOLDER has client.mjs and the package ws.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import net from 'node:net'

const [name, A, B, C, token, folder] = process.argv.slice(2)
const { connect, connectVisitor } = await import(`${folder}/client.mjs`)
const open = (relays, options) => connect(relays.map(one => one.address), { timeout: 30_000, discover: false, ...options })
const idOf = async (db, options) => (await db.call('tidelock.ping', [], { read: 'stale', ...options })).cluster
const a = await idOf(connect(`127.0.0.1:${A}`)), b = await idOf(connect(`127.0.0.1:${B}`))

// An address that leads to the given port. Without one it hangs, and with 'dead' it closes each connection.
async function relay(port) {
  const sockets = []
  const server = net.createServer(near => {
    sockets.push(near.on('error', () => {}))
    if (port === 'dead') near.destroy()
    else if (port) near.pipe(net.connect(port, '127.0.0.1').on('error', () => {})).pipe(near)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { address: `127.0.0.1:${server.address().port}`, leadTo(next) {
    port = next
    for (const socket of sockets.splice(0)) socket.destroy()
  } }
}
const relays = (...ports) => Promise.all(ports.map(relay))

await {
  async pinned() {
    const [other, own] = await relays(B, A), sent = new Set()
    class WebSocket extends createRequire(`${folder}/`)('ws') {
      send(text) {
        if (this.url.includes(`${other.address}/`)) sent.add(JSON.parse(text)[2])
        super.send(text)
      }
    }
    assert.equal(await idOf(open([other, own], { clusterId: a, token, WebSocket })), a)
    assert.deepEqual([...sent], ['tidelock.ping'])
    process.env.TIDELOCK_CLUSTER_ID = a
    const message = RegExp(`${a}.*${other.address}.*${b}`)
    await assert.rejects(open([other]).kv.set('k', 1), { code: 'WRONG_CLUSTER', definite: true, message })
    process.env.TIDELOCK_CLUSTER_ID = ''
    assert.throws(() => open([other]), /16 hex/)
    delete process.env.TIDELOCK_CLUSTER_ID
    assert.equal(await idOf(open([other])), b)
    for (const clusterId of ['', 'abc', '0'.repeat(16)]) assert.throws(() => open([own], { clusterId }), /16 hex/)
  },
  async majority() {
    assert.equal(await idOf(open(await relays(B, A, undefined, A))), a)
    await assert.rejects(open(await relays(A, B)).kv.set('k', 1), { code: 'WRONG_CLUSTER', definite: true })
  },
  async keeps() {
    const [first, second] = await relays(A, A), db = open([first, second])
    assert.equal(await idOf(db), a)
    first.leadTo(B)
    assert.equal(await idOf(db), a)
    second.leadTo('dead')
    let error
    do error = await idOf(db, { timeout: 300 }).then(assert.fail, error => error)
    while (error.code !== 'WRONG_CLUSTER')
    assert.match(error.message, /connect again/)
    second.leadTo(A)
    assert.equal(await idOf(db), a)
  },
  async replaced() {
    const both = await relays(A, A), db = open(both), pinned = open(both, { clusterId: a })
    assert.deepEqual([await idOf(db), await idOf(pinned)], [a, a])
    for (const one of both) one.leadTo(B)
    assert.equal(await idOf(db), b)
    await assert.rejects(idOf(pinned), { code: 'WRONG_CLUSTER' })
    for (const [from, to] of [[A, C], [C, A]]) {
      const only = await relay(from), stays = open([only])
      await idOf(stays)
      only.leadTo(to)
      await assert.rejects(idOf(stays), { code: 'WRONG_CLUSTER' })
    }
  },
  async visitor() {
    const address = `127.0.0.1:${A}`, db = connectVisitor(address, token)
    process.env.TIDELOCK_TOKEN = token
    for (const none of [undefined, null, '', ' \n']) {
      assert.throws(() => connectVisitor(address, none), { code: 'DENIED' })
      await assert.rejects(db.logIn(none), { code: 'DENIED' })
    }
    assert.throws(() => connectVisitor(address, token, { WebSocket: class {} }), TypeError)
    assert.equal(await idOf(db), a)
    await assert.rejects(db.kv.set('k', 1), { code: 'DENIED' })
    for (const none of [undefined, null, '', ' \n']) assert.throws(() => connect(address, { token: none }), /token is empty/)
    await connect(address, { token: undefined, guest: true }).close()
    for (const none of ['', []]) assert.throws(() => connect(none), /at least one address/)
  },
}[name]()
process.exit()
