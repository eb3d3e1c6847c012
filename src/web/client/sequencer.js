// Sends commands in the order in which they were issued, and opens and renews the session that numbers them.
//
// An ordered session refuses a command whose predecessor has not run. So after any failure the sequencer waits for the attempts in
// flight, and then starts again from the oldest unanswered command.
import { TEMPORARY, TidelockError, backoff, failure, notify, now } from './common.js'
import { Session } from './session.js'
import { isLive } from './stream.js'
/** @import { Connection } from './connection.js' */
/** @import { Call, Engine } from './engine.js' */

const WINDOW = 500 // commands in flight, and above `done_below`; a session keeps 1,000 results by default

export class Sequencer {
  /** @type {Set<Call>} unanswered commands, and calls that may turn out to be commands, oldest first */
  queue = new Set()
  /** @type {Set<Call>} the end of the queue, which has not been sent since the last stall */
  unsent = new Set()
  /** @type {Set<Call>} */
  inFlight = new Set()
  window = WINDOW // after a stall it grows from 1 with each answer, so that refused attempts do not use up a user's rate
  stalled = false
  stalls = 0 // since the last answer
  /** @type {Promise<void> | undefined} after a stall */
  pause
  /** @type {Session | undefined} */
  session
  /** @type {string | undefined} a lost session that the cluster may still have */
  abandoned
  requesting = false

  /**
   * @param {Engine} engine
   * @param {number} ttl
   */
  constructor(engine, ttl) {
    this.engine = engine
    this.ttl = ttl
  }

  /** @param {Call} call is new, or must be sent again */
  add(call) {
    if (!this.queue.has(call)) for (const set of [this.queue, this.unsent]) set.add(call)
    else if (!this.unsent.has(call)) this.stall()
  }

  /** @param {Call} call */
  remove(call) {
    for (const set of [this.queue, this.unsent, this.inFlight]) set.delete(call)
    this.unnumber(call)
  }

  /** @param {Call} call will never run after a later command, because `done_below` passes its number */
  unnumber(call) {
    call.ticket?.session.pending.delete(call.ticket.seq)
    call.ticket = undefined
  }

  /** @type {(call: Call, error?: TidelockError) => void} */
  answered(call, error) {
    this.inFlight.delete(call)
    if (error && (TEMPORARY.includes(error.code) || error.code === 'SESSION_EXPIRED')) return
    this.window = Math.min(WINDOW, this.window + 1)
    this.stalls = 0
  }

  stall() {
    if (this.stalled) return
    this.stalled = true
    this.pause = this.engine.pause(backoff(this.stalls++)).then(() => {
      this.pause = undefined
      this.engine.flush()
    })
  }

  rewind() {
    for (const call of this.queue) {
      const session = call.ticket?.session
      if (!session || session === this.session) continue
      if (!call.unknown) this.unnumber(call)
      else this.engine.finish(call, failure('SESSION_EXPIRED', 'the session was lost'))
    }
    this.stalled = false
    this.unsent = new Set(this.queue)
    this.window = 1
  }

  /** @param {Connection} connection */
  flush(connection) {
    if (this.unsent.size > 0 || this.stalled) this.session?.isAlive()
    if (this.stalled && !this.pause && this.inFlight.size === 0) this.rewind()
    for (const call of this.unsent) {
      const { engine, session } = this
      if (this.stalled || !call.kind || this.inFlight.size >= this.window) return
      if (!connection.current) return // a command that was never sent fails with a definite error
      if (!session) return this.open()
      if (this.requesting && session.age() >= this.ttl / 2) return // commands must not use up the rate that a late renewal needs
      if (call.kind === 'hold') {
        engine.succeeded(call, { value: session.handle, index: 0 })
      } else if (call.deadline - now() <= (this.queue.size > 1 ? call.timeout / 10 : 0)) {
        engine.timeOut(call) // otherwise each command of a backlog could reach the front just too late, and stall the rest again
      } else {
        if (!call.ticket && session.seq - session.doneBelow() >= WINDOW) return
        // A new watch starts at the present, so it would miss the events of a command that overtook it.
        if (engine.waitsFor(call, stream => !isLive(stream) && !stream.position && stream.attempts === 0)) return
        call.ticket ??= { session, seq: ++session.seq }
        session.pending.add(call.ticket.seq)
        this.unsent.delete(call)
        this.inFlight.add(call)
        engine.send(call, connection)
      }
    }
  }

  /** @type {(verb: string, ...args: unknown[]) => Promise<any>} */
  ask(verb, ...args) {
    return this.engine.request(`tidelock.session_${verb}`, args, {}, 'session')
  }

  /** @param {() => Promise<void>} requests run unless others are in progress */
  async exclusively(requests) {
    if (this.requesting) return
    this.requesting = true
    await requests()
    this.requesting = false
    this.engine.flush()
  }

  open() {
    this.exclusively(async () => {
      try {
        // Otherwise a delayed command of the old session could run after those of the new one.
        if (this.abandoned) await this.ask('end', this.abandoned).catch(error => { if (error.code !== 'SESSION_EXPIRED') throw error })
        this.abandoned = undefined
        const { value, sentAt } = await this.ask('open', this.ttl, 'ordered')
        this.session = new Session(value, this.ttl, sentAt, () => this.lose())
      } catch (/** @type {any} */ error) {
        if (TEMPORARY.includes(error.code) && error.code !== 'PARKED') return // flush() asks again while commands wait
        for (const call of this.queue) {
          if (!call.kind || this.engine.reclassify(call, error)) continue
          this.engine.finish(call, new TidelockError({ ...error, message: error.message, definite: true }))
        }
      }
    })
  }

  // Commands renew the session too, but do not count: a deploy may have turned one into a query, which renews nothing.
  tick() {
    const { session } = this
    if (!session?.isAlive() || session.age() < this.ttl / 4) return
    this.exclusively(() => this.ask('keep', session.id).then(({ sentAt }) => { session.renewedAt = sentAt }, error => {
      if (error.code === 'SESSION_EXPIRED') this.lose(session)
    }))
  }

  // Gives a session up for good. The next command opens another.
  lose(session = this.session) {
    if (!session || session !== this.session) return
    const { engine } = this, error = failure('SESSION_EXPIRED', 'the session was lost')
    this.session = undefined
    this.abandoned = session.id
    for (const call of engine.calls) if (call.name === 'tidelock.session_keep' && call.kind === 'session') engine.finish(call, error)
    if (this.queue.size > 0) this.stall()
    session.lost.abort(error)
    if (engine.dialer.state !== 'closed') notify(engine.options.onSessionLost)
  }

  async end() {
    this.lose()
    const { connection } = this.engine.dialer
    if (this.abandoned && connection?.ready) await connection.ask('tidelock.session_end', [this.abandoned]).catch(() => {})
  }
}
