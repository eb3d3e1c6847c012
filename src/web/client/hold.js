// Runs a function while the client holds a lock or leads. `tidelock help clients` describes what a service must offer for it.
import { TEMPORARY, TidelockError, failure, now } from './common.js'
import { encode } from './values.js'
import { Session, moment } from './session.js'
/** @import { Engine } from './engine.js' */
/** @import { Claim, Client, Held, HeldSession } from '../client.js' */

const QUERY_LAG_MS = 1000 // for the query of the holder to show the effect of `acquire`
const TIMER_MAX_MS = 3_600_000 // setTimeout fires at once if its delay is too long

/** @type {(error: any) => boolean} */
const isTransient = error => error instanceof TidelockError && [...TEMPORARY, 'SESSION_EXPIRED'].includes(error.code)
/** @type {(error: any) => boolean} whether a service says that the lease is no longer the caller's */
const isGone = error => error instanceof TidelockError && ['NOT_FOUND', 'CONFLICT'].includes(error.code)
/** @type {(value: any, field: string) => any} */
const tokenIn = (value, field) => (typeof value === 'object' ? value?.[field] : value) ?? undefined

// One turn as the holder, from the first request to the release.
class Tenure {
  /** @type {any} what `release` gets: the token, or until then the ticket */
  token
  /** @type {any} the last result of the query of the holder */
  shown
  /** @type {any} the token that the service shows as the holder's */
  holder
  /** @type {Error | undefined} has ended the query of the holder */
  error
  /** @type {HeldSession | undefined} */
  session
  /** @type {Session | undefined} its clock runs out only if there is a lease */
  lease
  unanswered = false // `acquire` has failed, but may have made a claim
  gaveUp = false
  changes = 0 // of the holder
  wake = () => {}

  /** @param {Client} db @param {Engine} engine @param {Claim} claim */
  constructor(db, engine, claim) {
    this.db = db
    this.engine = engine
    this.claim = claim
    this.deadline = now() + (claim.timeout ?? Infinity)
  }

  /** @type {(holder: unknown, error?: Error) => void} */
  see(holder, error) {
    if (holder === this.holder && !error) return
    this.holder = holder
    this.error = error
    this.lease?.lost.abort(error ?? failure('CONFLICT', 'the service shows another holder'))
    this.changes++
    this.wake()
  }

  /** @param {any} value */
  show(value) {
    const { holder: [name], field = 'token' } = this.claim
    this.shown = value
    if (value && typeof value === 'object' && !(field in value))
      this.see(undefined, new TypeError(`the result of ${name} has no field '${field}'; set field to the one with the token`))
    else this.see(tokenIn(value, field))
  }

  // It is not called during a request, because only the answer tells what there is to withdraw.
  checkLimit() {
    const { signal, timeout } = this.claim
    this.gaveUp = signal?.aborted || now() >= this.deadline
    if (signal?.aborted) throw signal.reason
    if (this.gaveUp) throw failure('TIMEOUT', `the turn did not come within ${timeout} ms`)
  }

  /** @type {(condition: () => unknown, end?: number) => Promise<void>} Also returns at `end`, or if the session is lost. */
  async until(condition, end = Infinity) {
    const signals = [this.claim.signal, this.session?.signal]
    while (!condition() && now() < end && this.session?.alive !== false) {
      this.checkLimit()
      const woken = new Promise(resolve => { this.wake = () => resolve(undefined) })
      const timer = setTimeout(this.wake, Math.max(0, Math.min(end - now(), this.deadline - now(), TIMER_MAX_MS)))
      for (const signal of signals) signal?.addEventListener('abort', this.wake)
      await woken
      for (const signal of signals) signal?.removeEventListener('abort', this.wake)
      clearTimeout(timer)
    }
  }

  /** @type {(earlier: Promise<void> | undefined, action: (held: Held) => unknown) => Promise<any>} */
  async run(earlier, action) {
    const { holder: [name, args = []], repeat } = this.claim
    let hasTurn = !earlier
    earlier?.then(() => {
      hasTurn = true
      this.wake()
    })
    await this.until(() => hasTurn)
    if (repeat && this.db.state === 'closed') return
    const stop = this.db.live(name, args, value => this.show(value),
      error => isTransient(error) || this.see(undefined, error.code === 'NOT_FOUND' ? undefined : error))
    try {
      while (!this.lease) {
        this.checkLimit()
        await this.acquire().catch(error => {
          if (this.gaveUp || !isTransient(error)) throw error
          return this.engine.pause(100)
        })
      }
      if (this.claim.signal?.aborted) this.checkLimit()
      const { lease, session, token } = this
      return await action({ token, signal: lease.lost.signal, get alive() { return Boolean(session?.alive) && lease.isAlive() } })
    } catch (/** @type {any} */ error) {
      if (this.gaveUp) throw error
      const interrupted = this.lease?.lost.signal.aborted && (error instanceof TidelockError || error?.name === 'AbortError')
      if (!repeat || !(interrupted || isTransient(error) || error?.code === 'CLOSED' && this.db.state === 'closed')) throw error
    } finally {
      stop()
      await this.release()
    }
  }

  /** @param {any} answer has the ticket. Waits until that is served, and returns the grant, or nothing if the place may be lost. */
  async awaitTicket(answer) {
    const { holder: [name], field = 'token' } = this.claim
    const ticket = this.token = tokenIn(answer, 'ticket')
    if (typeof ticket !== 'number') {
      this.token = tokenIn(answer, 'token')
      throw new TypeError("with ticket, acquire must return a number, alone or in the field 'ticket'")
    }
    const ticketField = typeof answer === 'object' ? 'ticket' : field
    const served = () => {
      if (this.error) throw this.error
      if (this.holder === undefined) return Infinity
      const number = tokenIn(this.shown, ticketField)
      if (typeof number !== 'number') throw new TypeError(`with ticket, the result of ${name} must have a number in the field '${ticketField}'`)
      return number
    }
    await this.until(() => served() <= ticket, now() + QUERY_LAG_MS)
    await this.until(() => served() >= ticket)
    if (served() === ticket) return { token: this.holder, ttl: this.shown.ttl }
  }

  // Sets `lease`, or returns when another attempt makes sense.
  async acquire() {
    const { acquire, renew, ticket } = this.claim, session = this.session = await this.db.currentSession()
    const { changes } = this
    let grant
    try {
      grant = await acquire()
      this.unanswered = false
    } catch (error) {
      this.unanswered ||= !(error instanceof TidelockError && error.definite)
      throw error
    }
    if (ticket) grant = await this.awaitTicket(grant)
    if (ticket && !grant) return
    const token = this.token = tokenIn(grant, 'token'), sentAt = moment()
    if (this.error) throw this.error
    const isServed = this.changes === changes && grant?.ticket !== undefined && grant.ticket === this.shown?.ticket
    if (token === undefined && isServed) { // it holds the lock, and would never learn that
      this.token = grant.ticket
      throw new TypeError('acquire returns a ticket and no token; give whileHolding the option ticket, too')
    }
    if (token === undefined || token !== this.holder) return this.until(() => this.changes !== changes)
    if (renew && !(grant.ttl > 0))
      throw new TypeError(`with renew, ${ticket ? 'the query of the holder' : 'acquire'} must return { token, ttl }`)
    try {
      await renew?.(token) // the lease may have been granted long before
    } catch (error) {
      if (isGone(error)) return
      throw error
    }
    /** @type {Session} */
    const lease = new Session('', renew ? grant.ttl : Infinity, sentAt, () => lease.lost.abort(failure('TIMEOUT', 'the lease is overdue')))
    if (!session.alive || token !== this.holder || !lease.isAlive()) return
    session.signal.addEventListener('abort', () => lease.lost.abort(session.signal.reason), { signal: lease.lost.signal })
    this.lease = lease
    if (renew) this.keep(lease, renew)
  }

  /** @type {(lease: Session, renew: (token: any) => unknown) => void} */
  keep(lease, renew) {
    let renewing = false
    const timer = setInterval(async () => {
      if (!lease.isAlive() || renewing || lease.age() < lease.ttl / 4) return
      const sentAt = moment()
      renewing = true
      try {
        await renew(this.token)
        lease.renewedAt = sentAt
      } catch (error) {
        if (!isTransient(error)) lease.lost.abort(error)
      }
      renewing = false
    }, Math.min(250, lease.ttl / 20))
    lease.lost.signal.addEventListener('abort', () => clearInterval(timer))
  }

  async release() {
    const { session, claim: { release, renew, ticket } } = this
    const token = ticket && this.unanswered ? undefined : this.token // the lost answer may have had a newer ticket
    this.lease?.lost.abort(failure('CLOSED', 'the function has ended'))
    if (token === undefined && !this.unanswered || this.db.state === 'closed' || !session?.alive && !renew && !ticket) return
    try {
      if (release && token !== undefined) return void await release(token)
    } catch (error) {
      if (isGone(error) || this.engine.dialer.state === 'closed') return
      if (session?.alive) await this.engine.sequencer.end() // otherwise the claim would last as long as the client
      if (!isTransient(error)) throw error
    }
    if (session?.alive) await this.engine.sequencer.end()
  }
}

/** @type {(db: Client, engine: Engine, claim: Claim, action: (held: Held) => unknown) => Promise<any>} */
export async function hold(db, engine, claim, action) {
  if (typeof claim?.acquire !== 'function' || !Array.isArray(claim.holder) || !Array.isArray(claim.holder[1] ?? [])
    || typeof action !== 'function')
    throw new TypeError('whileHolding needs { acquire: a function, holder: [name, a list of arguments] }, and a function to run')
  const key = encode([claim.holder[0], claim.holder[1] ?? []]), { tenures } = engine
  do {
    // A service gives all claims of one session the same token, so those of one client take turns.
    const earlier = tenures.get(key)
    const result = new Tenure(db, engine, claim).run(earlier, action)
    /** @type {Promise<void>} */
    const ended = Promise.allSettled([earlier, result]).then(() => { if (tenures.get(key) === ended) tenures.delete(key) })
    tenures.set(key, ended)
    if (!claim.repeat) return result
    await result
  } while (db.state !== 'closed')
}
