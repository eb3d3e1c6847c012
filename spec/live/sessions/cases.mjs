// cases.mjs CASE DIRECTORY ADDRESSES PID...: the cases of ../sessions_spec.lua. DIRECTORY has client.mjs.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import net from 'node:net'
import { createInterface } from 'node:readline'
import { campaign } from '../../../examples/election.mjs'
import { stay } from '../../../examples/presence.mjs'

const [name, directory, addresses, ...pids] = process.argv.slice(2)
const { connect } = await import(`${directory}/client.mjs`)

// Refuses the first two attempts of the number 3, and all of the number 0, as a busy node would.
class Busy extends createRequire(`${directory}/`)('ws') {
  refusals = 2
  send(text) {
    const [, id, name, [, n]] = JSON.parse(text)
    if (name !== 'journal.add' || n !== 0 && (n !== 3 || this.refusals-- <= 0)) return super.send(text)
    setImmediate(() => this.onmessage({ data: JSON.stringify([1, id, { code: 'BUSY', message: 'busy' }, null]) }))
  }
}

const open = options => connect(addresses, { timeout: 60_000, WebSocket: Busy, ...options })
const range = (first, last) => Array.from({ length: last - first + 1 }, (_, i) => first + i)
const until = async condition => { while (!await condition()) await new Promise(resolve => setTimeout(resolve, 10)) }

// Forwards to the first node. While it is cut, it swallows all data. The path in its address turns discovery off, which would bypass it.
async function cuttableLink() {
  const link = { cut: false }, [host, port] = addresses.split(',')[0].split(':')
  const server = net.createServer(near => {
    const far = net.connect(port, host)
    for (const [from, to] of [[near, far], [far, near]]) {
      from.on('data', data => link.cut || to.write(data.toString('latin1').replace('GET /link/', 'GET /'), 'latin1'))
      from.on('error', () => {}).on('close', () => to.destroy())
    }
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return Object.assign(link, { address: `http://127.0.0.1:${server.address().port}/link/` })
}

const door = (db, owner, ttl) => ({ acquire: () => db.lock.acquire('door', owner, ttl, true), holder: ['lock.holder', ['door']],
  renew: token => db.lock.renew('door', token), release: token => db.lock.release('door', token) })

const cases = {
  async hold() {
    const db = open(), claim = { acquire: () => db.election.enter('turns', 'a'), holder: ['election.leader', ['turns']] }
    const leader = async ({ token }) => (await db.election.leader('turns')).token === token && token
    const [first, second] = await Promise.all([db.whileHolding(claim, leader), db.whileHolding(claim, leader)])
    assert(first && second > first)
    await assert.rejects(db.whileHolding(claim, () => { throw new RangeError() }), RangeError)
    assert.equal(await db.election.leader('turns'), null)
    await assert.rejects(db.whileHolding({ ...claim, holder: ['election.leader', { group: 'turns' }] }, leader), /list of arguments/)
    await assert.rejects(db.whileHolding({ ...claim, field: 'tokn' }, leader), /no field 'tokn'/)
    const acquire = () => claim.acquire().then(() => { throw new RangeError() })
    await assert.rejects(db.whileHolding({ ...claim, acquire }, leader), RangeError)
    assert.equal(await db.election.leader('turns'), null)
    await db.whileHolding(door(db, 'a', 60_000), async held => {
      await open().lock.release('door', held.token)
      await until(() => held.signal.aborted)
    })
    await db.whileHolding(door(db, 'a', 10_000), held => {
      const realNow = Date.now
      Date.now = () => realNow() + 8000
      assert.deepEqual([held.alive, held.signal.aborted], [false, true])
      Date.now = realNow
    })
    assert.equal(await db.lock.holder('door'), null)
  },

  async lock() {
    const db = open(), tokens = []
    const python = mode => {
      const child = spawn('/usr/bin/python3', ['-B', 'spec/live/sessions/holder.py', mode, addresses],
        { env: { ...process.env, PYTHONPATH: 'src/package/python' }, stdio: ['pipe', 'pipe', 'inherit'] })
      process.on('exit', () => child.kill('SIGKILL'))
      return Object.assign(child, { holds: once(child.stdout, 'data').then(([text]) => tokens.push(Number(text))) })
    }
    const first = python('blocking')
    await first.holds
    const second = python('asyncio')
    await until(async () => await db.lock.waiting('door') === 1)
    const last = db.whileHolding(door(db, 'js', 60_000), ({ token }) => tokens.push(token))
    await until(async () => await db.lock.waiting('door') === 2)
    first.kill('SIGKILL')
    await second.holds
    process.kill(Number(pids[(await db.call('tidelock.ping')).leader - 1]), 'SIGKILL')
    await db.journal.add('lock', 1)
    assert.equal(tokens.length, 2)
    second.stdin.end()
    assert.deepEqual(await once(second, 'exit'), [0, null])
    await last
    assert(tokens[0] < tokens[1] && tokens[1] < tokens[2])
    assert.equal(await db.lock.holder('door'), null)
  },

  async order() {
    const db = open(), add = (first, last) => range(first, last).map(n => db.journal.add('js', n))
    await Promise.all([...add(1, 10), db.batch([['journal.add', ['js', 11]]]), ...add(12, 20)])
    const givenUp = assert.rejects(db.call('journal.add', ['js', 0], { timeout: 200 }))
    await Promise.all([givenUp, assert.rejects(db.journal.unknown()), ...add(21, 30)])

    const session = await db.currentSession()
    await db.call('tidelock.session_end', [session.id])
    await Promise.all(add(31, 40))
    assert.equal(session.alive, false)

    const leader = Number(pids[(await db.call('tidelock.ping')).leader - 1]), calls = add(41, 50)
    process.kill(leader, 'SIGSTOP')
    try {
      await Promise.all([...calls, ...add(51, 100)])
    } finally {
      process.kill(leader, 'SIGCONT')
    }
    assert.deepEqual(await db.journal.all('js'), range(1, 100))
  },

  // The answers exceed what a guest's session keeps.
  async burst() {
    const db = open({ guest: true })
    await Promise.all(range(1, 150).map(n => db.journal.add('burst', n, 'x'.repeat(2000))))
    const all = await db.journal.all('burst')
    assert.deepEqual((await db.currentSession()).id.includes('_') ? all : all.sort((a, b) => a - b), range(1, 150))
  },

  async notice() {
    let losses = 0
    const db = open({ onSessionLost: () => losses++ }), first = await db.currentSession(), realNow = Date.now
    assert.equal(first.alive, true)
    Date.now = () => realNow() + 25_000 // the machine has slept, and its steady clock stood still
    assert.deepEqual([first.alive, first.signal.aborted, losses], [false, true, 1])
    Date.now = realNow
    const second = await db.currentSession()
    assert.deepEqual([first.alive, second.alive], [false, true])
    await assert.rejects(db.call('tidelock.session_keep', [first.id]), { code: 'SESSION_EXPIRED' })
    await db.close()
    assert.deepEqual([second.signal.aborted, losses], [true, 1])
  },

  // A node answers a query without renewing the session that it names.
  async query() {
    class Deployed extends Busy {
      send(text) { super.send(text.replace('"journal.add",["none",1]', '"journal.all",["none"]')) } // as if it had become a query
    }
    const db = open({ ttl: 600_000, WebSocket: Deployed }), session = await db.currentSession(), realNow = Date.now
    Date.now = () => realNow() + 100_000
    await db.journal.add('none', 1)
    Date.now = () => realNow() + 500_000
    assert.equal(session.alive, false)
  },

  async presence() {
    const viewer = open({ guest: true }), db = open({ guest: true }), staying = stay(db, 'lobby', 'ada')
    let names = []
    viewer.presence.names.live(['lobby'], value => { names = value })
    await until(() => names[0] === 'ada')
    await db.call('tidelock.session_end', [(await db.currentSession()).id])
    await db.journal.add('presence', 1) // finds that the session has ended
    await until(async () => (await viewer.presence.names('lobby'))[0] === 'ada')
    await db.close()
    await staying
    await until(() => names.length === 0)
  },

  // Prints what examples/election.py prints.
  async candidate() {
    const db = open({ ttl: 3000, onSessionLost: () => console.log('js has lost its session') })
    await campaign(db, 'scheduler', 'js', (token, session) => setInterval(() => {
      const now = Date.now() / 1000
      if (session.alive) console.log('js leads with the token', token, 'at', now)
    }, 20))
  },

  // Each candidate in turn leads and is cut off. A leader must stop before the next begins.
  async election() {
    const claims = [], candidates = []
    async function start(command) {
      const link = await cuttableLink(), [program, ...args] = command(link.address), candidate = { link }
      const env = { ...process.env, TIDELOCK_TO: link.address, PYTHONPATH: 'src/package/python' }
      const child = spawn(program, args, { env, stdio: ['ignore', 'pipe', 'inherit'] })
      process.on('exit', () => child.kill('SIGKILL'))
      createInterface({ input: child.stdout }).on('line', line => {
        const [, token, time] = /token (\d+) at (\S+)/.exec(line) ?? []
        candidate.leads = Boolean(token)
        if (token) claims.push({ token: Number(token), time: Number(time) })
      })
      candidates.push(candidate)
    }
    await start(address => [process.execPath, import.meta.filename, 'candidate', directory, address])
    await start(() => ['/usr/bin/python3', '-B', 'examples/election.py', 'python'])
    for (let turn = 0; turn < 2; turn++) {
      await until(() => candidates.some(one => one.leads))
      const leader = candidates.find(one => one.leads)
      leader.link.cut = true
      await until(() => !leader.leads && candidates.some(one => one.leads))
      leader.link.cut = false
    }
    const tokens = claims.sort((a, b) => a.time - b.time).map(one => one.token)
    assert.deepEqual(tokens, [...tokens].sort((a, b) => a - b))
    assert(new Set(tokens).size >= 3)
  },
}

process.on('SIGTERM', () => process.exit(1))
await cases[name]()
process.exit(0)
