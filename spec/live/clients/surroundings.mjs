// For javascript_surroundings_spec.lua: node surroundings.mjs CASE FOLDER PID ADDRESS... FOLDER has client.mjs and the package ws.
// PID is the node at the first address.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { open, openSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import net from 'node:net'

const [name, folder, pid, ...addresses] = process.argv.slice(2)
const { connect } = await import(`${folder}/client.mjs`)
const Ws = createRequire(`${folder}/`)('ws')
const named = addresses.map(one => one.replace('127.0.0.1', 'localhost'))

async function failsOver(given, signal, options, meanwhile) {
  const db = connect(given, { timeout: 30_000, ...options })
  await db.c.add('key')
  meanwhile?.()
  process.kill(Number(pid), signal)
  assert.equal((await db.c.add('key')).n, 2)
  await db.close()
}

const fifo = `${folder}/fifo`
const freePool = () => openSync(fifo, 'r+') // it stays open, so that no reader blocks again

function fillPool() {
  execFileSync('mkfifo', [fifo])
  for (let thread = 0; thread < 4; thread++) open(fifo, 'r', () => {})
}

const cases = {
  async start() {
    fillPool()
    await failsOver(addresses, 'SIGKILL').finally(freePool)
  },

  async pool() {
    const options = { ca: readFileSync(`${folder}/crt`), token: readFileSync(`${folder}/token`, 'utf8'), discover: false }
    await failsOver(named, 'SIGKILL', options, fillPool).finally(freePool)
  },

  alias: () => failsOver(named[0], 'SIGSTOP'),

  // The members' own addresses are silent, and the balancer refuses the first attempts after it has dropped its connection.
  async balancer() {
    const silent = net.createServer(socket => socket.on('error', () => {}).resume()).listen(0, '127.0.0.1')
    await once(silent, 'listening')
    let refusals = 0, balanced, abandoned = 0
    class WebSocket extends Ws {
      constructor(url) {
        const isBalancer = url.includes('balancer.test')
        super(isBalancer ? url.replace('balancer.test', addresses[0]) : `ws://127.0.0.1:${silent.address().port}`)
        if (!isBalancer) return void this.on('close', () => abandoned++)
        balanced = this
        if (refusals-- > 0) queueMicrotask(() => this.terminate())
        else this.on('open', () => assert.equal(abandoned, 0, 'the client has waited for a private address'))
      }
    }
    const db = connect('balancer.test', { timeout: 30_000, WebSocket })
    await db.c.add('key')
    refusals = 2
    balanced.terminate()
    assert.equal((await db.c.add('key')).n, 2)
    await db.close()
    silent.close()
  },

  async choice() {
    let sent = 0
    const { send } = Ws.prototype, Own = globalThis.WebSocket
    Ws.prototype.send = function (...args) {
      sent++
      return send.apply(this, args)
    }
    async function usesWs() {
      const db = connect(addresses), before = sent
      await db.c.count('key')
      await db.close()
      return sent > before
    }
    assert.equal(await usesWs(), true)
    if (!Own) return
    globalThis.WebSocket = class extends Own {}
    assert.equal(await usesWs(), false)
    globalThis.WebSocket = Own
    const keys = [2, 1].map(version => Symbol.for(`undici.globalDispatcher.${version}`)), key = keys.find(one => globalThis[one])
    const direct = globalThis[key]
    globalThis[key] = new class ProxyAgent { dispatch = (...args) => direct.dispatch(...args) }
    assert.equal(await usesWs(), false)
  },

  async from() {
    const db = connect(addresses), { index } = await db.request('c.add', ['key'])
    await db.c.add('key')
    const event = await new Promise((resolve, onError) => db.watch('c.added', resolve, { from: index, onError }))
    assert.equal(event.data, 2)
    await db.close()
  },
}

await cases[name]()
console.log('done')
