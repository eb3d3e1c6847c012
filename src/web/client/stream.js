// Live queries and watches.
import { TEMPORARY, TidelockError, notify } from './common.js'
/** @import { Connection } from './connection.js' */
/** @import { Engine } from './engine.js' */
/** @import { WatchOptions } from '../client.js' */

const REFUSALS_MAX = 8 // BUSY so many times in a row is no passing state, and other live queries continue without this one
const USER_LIMIT = /^this user has \d+ live queries/ // nodes tell this BUSY from others only by its text

// A live query or a watch. `position` is the id of the last result or event, from which any node can resume it.
export class Stream {
  /** @type {string | undefined} */
  position
  order = 0
  attempts = 0
  id = 0
  /** @type {Connection | undefined} set while the stream is requested or open there */
  connection
  /** @type {string[]} the nodes that cannot resume from the position */
  lacking = []
  refused = false
  overLimit = false // it waits until its user has room for another live query
  onRefused = () => {}
  /** @type {(error: TidelockError) => void} must open the stream again later */
  onOverLimit = () => {}
  /** @type {((result: any, connection: Connection) => void) | undefined} gets a live query's results in place of `onItem` */
  onResult

  /**
   * @param {Engine} engine
   * @param {'tidelock.live' | 'tidelock.watch'} name
   * @param {(position?: string) => string} args returns the request's arguments as JSON
   * @param {Function} onItem
   * @param {WatchOptions} options
   */
  constructor(engine, name, args, onItem, { from, onStart, onError }) {
    if (typeof onItem !== 'function') throw new TypeError('a live query or a watch needs a callback')
    this.engine = engine
    this.name = name
    this.args = args
    this.position = typeof from === 'number' ? String(from) : from
    this.onItem = onItem
    this.onStart = onStart
    this.onError = onError ?? (error => console.error(error))
  }

  /** @param {Connection} connection */
  open(connection) {
    this.connection = connection
    const id = this.id = connection.send(this.name, this.args(this.position), {}, (error, first) => {
      if (connection.closed) return
      if (!this.engine.streams.has(this)) return connection.send('tidelock.unwatch', `[${id}]`, {}, () => {})
      if (error) return this.interrupted(error)
      this.engine.unopened.delete(this)
      this.attempts = 0
      this.refused = this.overLimit = false
      this.lacking = []
      if (isLive(this)) this.receive(this.name, [first])
      else this.started(first.from)
      this.engine.flush()
    })
    connection.streams.set(id, this)
  }

  /** @param {string} from */
  started(from) {
    const { onStart } = this
    this.onStart = undefined
    notify(onStart, this.position ??= from)
  }

  /** @type {(name: string, params: any[]) => void} */
  receive(name, [first, topic, key, data]) {
    if (name === 'tidelock.live') {
      this.position = first.id
      if (this.onResult) this.onResult(first, /** @type {Connection} */ (this.connection))
      else if (first.error) notify(this.onError, new TidelockError({ ...first.error, index: first.index }))
      else if (!first.known) notify(this.onItem, first.value ?? null, first.index)
    } else if (name === 'tidelock.event' || name === 'tidelock.position') {
      this.position = first
      if (name === 'tidelock.event') notify(this.onItem, { id: first, topic, key, data })
    } else {
      this.interrupted(new TidelockError(name === 'tidelock.live_end' ? first.error : first))
    }
  }

  /** @param {TidelockError} error */
  interrupted(error) {
    const { engine } = this, connection = /** @type {Connection} */ (this.connection)
    connection.streams.delete(this.id)
    this.connection = undefined
    engine.unopened.add(this)
    if (error.code === 'COMPACTED' || error.code === 'WRONG_CLUSTER') {
      // A node counts again only while it has a leader: the stream waits for a cluster that is down, but not for one dead member.
      if (connection.healthy || !this.lacking.includes(connection.url)) this.lacking.push(connection.url)
      if (this.lacking.length >= engine.dialer.urls.length) return this.end(error)
      connection.close(error.message)
    } else if (error.code === 'BUSY'
      && (this.overLimit || USER_LIMIT.test(error.message) && (!this.position || this.attempts >= 2 * REFUSALS_MAX))) {
      // One that resumes has waited, because the node may have counted those of the previous connection.
      this.refused = this.overLimit = true
      this.position = undefined // the error replaces the value, so the node must send that again
      this.onOverLimit(error)
      engine.flush()
    } else if (TEMPORARY.includes(error.code)) {
      this.refused = error.code === 'BUSY' && this.attempts >= REFUSALS_MAX
      engine.postpone(this, error)
      if (this.refused) this.onRefused()
    } else {
      this.end(error)
    }
  }

  /** @param {TidelockError} error */
  end(error) {
    this.stop()
    notify(this.onError, Object.assign(new TidelockError(error), { ended: true, definite: true }))
  }

  stop() {
    const { engine, connection } = this
    if (!engine.streams.delete(this)) return
    const opened = !engine.unopened.delete(this)
    engine.due.delete(this)
    connection?.streams.delete(this.id)
    if (opened && connection && !connection.closed) connection.send('tidelock.unwatch', `[${this.id}]`, {}, () => {})
    queueMicrotask(() => engine.flush()) // calls may have waited for this stream
  }
}

/** @type {(stream: Stream) => boolean} */
export const isLive = stream => stream.name === 'tidelock.live'
