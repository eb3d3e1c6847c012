// Runs a function while the client holds a lock or leads. `tidelock help sessions` describes what a service must offer for it.
import { TEMPORARY, TidelockError, failure } from './common.js'
import { encode } from './values.js'
import { Session, moment } from './session.js'
/** @import { Engine } from './engine.js' */
/** @import { Claim, Client, Held, HeldSession } from '../client.js' */

/** @type {(error: any) => boolean} */
const isTransient = error => error instanceof TidelockError && [...TEMPORARY, 'SESSION_EXPIRED'].includes(error.code)
/** @type {(error: any) => boolean} whether a service says that the lease is no longer the caller's */
const isGone = error => error instanceof TidelockError && ['NOT_FOUND', 'CONFLICT'].includes(error.code)
/** @type {(value: any, field: string) => any} */
const tokenIn = (value, field) => (typeof value === 'object' ? value?.[field] : value) ?? undefined

// One turn as the holder, from the first request to the release.
class Tenure {
  /** @type {any} */
  token
  /** @type {any} the token that the service shows as the holder's */
  holder
  /** @type {Error | undefined} has ended the query of the holder */
  error
  /** @type {HeldSession | undefined} */
  session
  /** @type {Session | undefined} its clock runs out only if there is a lease */
  lease
  unanswered = false // `acquire` has failed, but may have made a claim
  changed = () => {}

  /** @param {Client} db @param {Engine} engine @param {Claim} claim */
  constructor(db, engine, claim) {
    this.db = db
    this.engine = engine
    this.claim = claim
  }

  /** @type {(holder: unknown, error?: Error) => void} */
  see(holder, error) {
    if (holder === this.holder && !error) return
    this.holder = holder
    this.error = error
    this.lease?.lost.abort(error ?? failure('CONFLICT', 'the service shows another holder'))
    this.changed()
  }

  /** @param {(held: Held) => unknown} action */
  async run(action) {
    const { holder: [name, args = []], field = 'token', repeat } = this.claim
    const stop = this.db.live(name, args, value => value && typeof value === 'object' && !(field in value)
      ? this.see(undefined, new TypeError(`the result of ${name} has no field '${field}'; set field to the one with the token`))
      : this.see(tokenIn(value, field)),
      error => isTransient(error) || this.see(undefined, error.code === 'NOT_FOUND' ? undefined : error))
    try {
      while (!this.lease) await this.acquire().catch(error => {
        if (!isTransient(error)) throw error
        return new Promise(resolve => setTimeout(resolve, 100))
      })
      const { lease, session, token } = this
      return await action({ token, signal: lease.lost.signal, get alive() { return Boolean(session?.alive) && lease.isAlive() } })
    } catch (/** @type {any} */ error) {
      const interrupted = this.lease?.lost.signal.aborted && (error instanceof TidelockError || error?.name === 'AbortError')
      if (!repeat || !(interrupted || isTransient(error) || error?.code === 'CLOSED' && this.db.state === 'closed')) throw error
    } finally {
      stop()
      await this.release()
    }
  }

  // Sets `lease`, or returns when another attempt makes sense.
  async acquire() {
    const { acquire, renew } = this.claim, session = this.session = await this.db.currentSession()
    const changed = new Promise(resolve => { this.changed = () => resolve(undefined) })
    let grant
    try {
      grant = await acquire()
      this.unanswered = false
    } catch (error) {
      this.unanswered ||= !(error instanceof TidelockError && error.definite)
      throw error
    }
    const token = this.token = tokenIn(grant, 'token'), sentAt = moment()
    if (this.error) throw this.error
    if (token === undefined || token !== this.holder) {
      session.signal.addEventListener('abort', this.changed)
      if (session.alive) await changed
      return session.signal.removeEventListener('abort', this.changed)
    }
    if (renew && !(grant.ttl > 0)) throw new TypeError('with renew, acquire must return { token, ttl }')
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
      if (!lease.isAlive()) return clearInterval(timer)
      if (renewing || lease.age() < lease.ttl / 4) return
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
  }

  async release() {
    const { token, session, claim: { release, renew } } = this
    this.lease?.lost.abort(failure('CLOSED', 'the function has ended'))
    if (token === undefined && !this.unanswered || this.db.state === 'closed' || !session?.alive && !renew) return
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
    const result = Promise.resolve(tenures.get(key))
      .then(() => claim.repeat && db.state === 'closed' || new Tenure(db, engine, claim).run(action))
    /** @type {Promise<void>} */
    const ended = result.catch(() => {}).then(() => { if (tenures.get(key) === ended) tenures.delete(key) })
    tenures.set(key, ended)
    if (!claim.repeat) return result
    await result
  } while (db.state !== 'closed')
}
