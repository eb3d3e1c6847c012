// A session, and the client's own estimate of how long the cluster will keep it.
import { now } from './common.js'

// The client relies on this share of the ttl. Cluster time may run a tenth fast, and the application needs time to stop.
const TRUSTED_SHARE = 0.8

/** @typedef {{ steady: number, wall: number }} Moment by both clocks, because the steady one may stop while the machine sleeps */
/** @type {() => Moment} */
export const moment = () => ({ steady: now(), wall: Date.now() })

export class Session {
  seq = 0
  /** @type {Set<number>} the numbers of unanswered commands, in ascending order */
  pending = new Set()
  lost = new AbortController()

  /**
   * @param {string} id
   * @param {number} ttl
   * @param {Moment} sentAt of the request that opened it
   * @param {() => void} onOverdue must abort `lost`
   */
  constructor(id, ttl, sentAt, onOverdue) {
    this.id = id
    this.ttl = ttl
    this.renewedAt = sentAt // when the last acknowledged renewal was sent: the ttl began no earlier
    this.onOverdue = onOverdue
    const isAlive = () => this.isAlive()
    this.handle = { id, signal: this.lost.signal, get alive() { return isAlive() } }
  }

  age() {
    return Math.max(now() - this.renewedAt.steady, Date.now() - this.renewedAt.wall)
  }

  // Reads the clocks, so it is right even before the timers of a resumed process have run.
  isAlive() {
    if (!this.lost.signal.aborted && this.age() >= this.ttl * TRUSTED_SHARE) this.onOverdue()
    return !this.lost.signal.aborted
  }

  doneBelow() {
    return this.pending.values().next().value ?? this.seq + 1
  }
}
