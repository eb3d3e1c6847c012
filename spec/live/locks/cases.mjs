// cases.mjs CASE DIRECTORY PID...: the cases of ../locks_spec.lua. DIRECTORY has client.mjs.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'

const [name, directory, ...pids] = process.argv.slice(2)
const { connect, TidelockError } = await import(`${directory}/client.mjs`)

// Leases and sessions outlast a case, so it hangs if the lock goes to a waiter that has gone.
const LONG = 600_000
const open = options => connect(undefined, { timeout: 60_000, ttl: LONG, ...options })
const pause = () => new Promise(resolve => setTimeout(resolve, 10))
const until = async condition => { while (!await condition()) await pause() }
const door = (db, owner) => ({ acquire: () => db.lock.acquire('door', owner, { ttl: LONG, ticket: true }), ticket: true,
  holder: ['lock.serving', ['door']], renew: token => db.lock.renew('door', token), release: token => db.lock.release('door', token) })

const gate = open()
const queued = count => until(async () => await gate.lock.waiting('door') === count)
const close = async () => (await gate.lock.acquire('door', 'gate', LONG)).token
const never = () => assert.fail('it must not get the lock')

const cases = {
  async victim() {
    const db = open({ ttl: 5000 })
    await db.whileHolding(door(db, `victim ${process.pid}`), never)
  },

  async crowd() {
    const token = await close(), quits = [], tokens = [], stayers = [], quitters = [], victims = []
    let holders = 0
    async function work(held) {
      assert.equal(++holders, 1)
      assert.equal((await gate.lock.holder('door')).token, held.token)
      tokens.push(held.token)
      holders--
    }
    process.on('exit', () => victims.forEach(child => child.kill('SIGKILL')))
    for (let n = 0; n < 75; n++) {
      if (n === 40) {
        for (let i = 0; i < 5; i++) victims.push(spawn(process.execPath, [import.meta.filename, 'victim', directory]))
        await queued(45)
      }
      const db = open(), claim = door(db, `waiter ${n}`)
      if (n % 3 === 0 && n < 60) {
        quits.push(new AbortController())
        quitters.push(assert.rejects(db.whileHolding({ ...claim, signal: quits.at(-1).signal }, never), { name: 'AbortError' }))
      } else stayers.push(db.whileHolding(claim, work).then(() => db.close()))
    }
    await queued(80)
    for (const child of victims) child.kill('SIGKILL')
    for (const quit of quits) quit.abort()
    await Promise.all([gate.lock.release('door', token), ...quitters, ...stayers])
    assert.equal(new Set(tokens).size, 55)
    assert.deepEqual(tokens, [...tokens].sort((a, b) => a - b))
    await until(async () => await gate.lock.holder('door') === null)
  },

  async races() {
    const db = open(), claim = door(db, 'ada'), session = await db.currentSession(), tickets = []
    const isFree = async () => assert.deepEqual([await gate.lock.holder('door'), await gate.lock.waiting('door')], [null, 0])
    const noting = claim => ({ ...claim, acquire: async () => {
      const answer = await claim.acquire()
      tickets.push(answer.ticket)
      return answer
    } })

    await assert.rejects(db.whileHolding({ ...claim, ticket: false }, never), /the option ticket/)
    await isFree()
    const { warn } = console
    console.warn = () => {} // the check of options warns, too
    await assert.rejects(db.whileHolding({ ...claim, timeout: '30s' }, never), /positive number/)
    console.warn = warn

    // The limit also ends `repeat`, and the wait behind another call of this client, which keeps its turn.
    let token = await close()
    await assert.rejects(db.whileHolding({ ...claim, timeout: 200, repeat: true }, never), { code: 'TIMEOUT', definite: true })
    assert.equal(await gate.lock.waiting('door'), 0)
    const first = db.whileHolding(claim, held => held.token)
    await assert.rejects(db.whileHolding({ ...claim, timeout: 50 }, never), { code: 'TIMEOUT' })
    const second = db.whileHolding(claim, held => held.token)
    await queued(1)
    await gate.lock.release('door', token)
    assert(await first < await second)

    // It is granted the lock as it gives up.
    token = await close()
    const quit = new AbortController()
    const release = ticket => gate.lock.release('door', token).then(() => claim.release(ticket))
    const late = assert.rejects(db.whileHolding({ ...claim, release, signal: quit.signal }, never), RangeError)
    await queued(1)
    quit.abort(new RangeError())
    await late
    await isFree()

    await assert.rejects(db.whileHolding({ ...claim, holder: ['lock.holder', ['door']] }, never), /number in the field 'ticket'/)
    await isFree()
    assert(session.alive)

    // Its turn passes unseen.
    token = await close()
    const missed = db.whileHolding(noting(claim), held => held.alive)
    await until(() => tickets.length === 1)
    await gate.batch([['lock.release', ['door', token]], ['lock.release', ['door', tickets[0]]]])
    assert(await missed)

    // Every answer is lost, so it never learns which ticket to withdraw.
    token = await close()
    const giveUp = new AbortController()
    tickets.length = 0
    async function acquire() {
      await noting(claim).acquire()
      if (tickets.length === 2) giveUp.abort(new RangeError())
      throw new TidelockError({ code: 'LOST', message: 'lost', definite: false })
    }
    await assert.rejects(db.whileHolding({ ...claim, acquire, signal: giveUp.signal }, never), RangeError)
    assert.equal(tickets[0], tickets[1])
    await queued(0)

    // One waiter's session ends, and then the leader dies. The other keeps its ticket.
    tickets.length = 0
    const brief = open({ ttl: 4000 }), order = []
    const expired = brief.whileHolding(door(brief, 'bob'), () => order.push('bob'))
    await queued(1)
    const patient = db.whileHolding(noting(claim), () => order.push('ada'))
    await queued(2)
    await gate.call('tidelock.session_end', [(await brief.currentSession()).id])
    await queued(2)
    process.kill(Number(pids[(await gate.call('tidelock.ping')).leader - 1]), 'SIGKILL')
    await Promise.all([gate.lock.release('door', token), expired, patient])
    assert.deepEqual([order, new Set(tickets).size], [['ada', 'bob'], 1])
    await isFree()
  },

  // The call of 0.5.0's manual.
  async plain() {
    const token = await close(), order = [], turns = []
    for (const owner of ['ada', 'bob', 'cyd']) {
      const db = open(), { renew, release } = door(db, owner), acquire = () => db.lock.acquire('door', owner, LONG, true)
      turns.push(db.whileHolding({ acquire, holder: ['lock.holder', ['door']], renew, release }, held => order.push([owner, held.token])))
      await queued(turns.length)
    }
    await Promise.all([gate.lock.release('door', token), ...turns])
    assert.deepEqual(order, [['ada', 5], ['bob', 6], ['cyd', 7]])
  },
}

process.on('SIGTERM', () => process.exit(1))
await cases[name]()
process.exit(0)
