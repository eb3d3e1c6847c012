// The application's live queries: identical ones share a stream, and all show one state of the cluster.
import { TidelockError, backoff, notify } from './common.js'
import { encode, reviver } from './values.js'
import { Stream } from './stream.js'
/** @import { Connection } from './connection.js' */
/** @import { Engine } from './engine.js' */
/** @import { OnError } from '../client.js' */

/** @typedef {{ index: number, json: string, error?: any }} LiveResult `json` is the value as the node wrote it; patches refer to it */
/** @typedef {{ onValue: Function, onError: OnError, onOutage?: OnError, seen?: LiveResult, stopped?: boolean }} Subscriber */
/** @typedef {{ stream: Stream, subscribers: Set<Subscriber>, latest?: LiveResult, shown?: LiveResult }} LiveQuery */

/** @type {(json: string, patch: (number | string | Uint8Array)[]) => string} */
export function applyPatch(json, patch) {
  const encoder = new TextEncoder(), decoder = new TextDecoder('utf-8', { ignoreBOM: true }), base = encoder.encode(json)
  let result = ''
  for (let i = 0; i < patch.length; i++) {
    const piece = patch[i]
    const bytes = typeof piece === 'number' ? base.subarray(piece, piece + Number(patch[++i]))
      : typeof piece === 'string' ? encoder.encode(piece) : piece
    result += decoder.decode(bytes, { stream: true }) // a piece may end inside a character
  }
  return result
}

/**
 * Each subscriber gets a value of its own, which it may change.
 * @type {(query: LiveQuery, subscriber: Subscriber) => void}
 */
function showResult({ shown, subscribers }, subscriber) {
  if (!shown || subscriber.seen === shown || !subscribers.has(subscriber)) return
  const { json, error, index } = subscriber.seen = shown
  if (error) notify(subscriber.onError, new TidelockError({ ...error, index }))
  else notify(subscriber.onValue, JSON.parse(json, json.includes('{"$') ? reviver : undefined), index)
}

export class LiveQueries {
  /** @type {Map<string, LiveQuery>} by name and arguments, as JSON */
  queries = new Map()
  /** @type {Set<LiveQuery>} those whose latest result waits for a step */
  held = new Set()
  /** @type {Function[]} are called once no result is held */
  waiting = []
  /** @type {Connection | undefined} the connection whose step has followed the last result */
  agreedOn
  /** @type {Set<LiveQuery>} those that the user's limit has refused, oldest first */
  overLimit = new Set()
  /** @type {any} until the oldest of them is tried again */
  timer
  /** @type {Map<Subscriber, string>} those that wait for another login, with the keys of their queries */
  denied = new Map()

  /** @param {Engine} engine */
  constructor(engine) {
    this.engine = engine
  }

  /** @type {(key: string, onValue: Function, onError?: OnError, onOutage?: OnError) => () => void} */
  subscribe(key, onValue, onError = console.error, onOutage = undefined) {
    if (typeof onValue !== 'function') throw new TypeError('a live query or a watch needs a callback')
    if (this.engine.dialer.state === 'closed') throw this.engine.dialer.error
    const subscriber = { onValue, onError, onOutage, stopped: false }
    this.join(key, subscriber)
    return () => {
      const query = this.queries.get(key)
      subscriber.stopped = true
      this.denied.delete(subscriber)
      if (query?.subscribers.delete(subscriber) && query.subscribers.size === 0) this.forget(key, query)
    }
  }

  /** @type {(key: string, subscriber: Subscriber) => void} */
  join(key, subscriber) {
    const query = this.queries.get(key) ?? this.open(key)
    query.subscribers.add(subscriber)
    queueMicrotask(() => this.engine.streams.has(query.stream) && showResult(query, subscriber))
  }

  // The user has changed. `latest` stays as the base of patches, and is shown only when the node has confirmed it.
  forgetShown() {
    this.held.clear()
    for (const query of this.queries.values()) if (!this.overLimit.has(query)) query.shown = undefined
  }

  // The credential has changed, so the queries that the previous one was denied get another try.
  reopenDenied() {
    const denied = [...this.denied]
    this.denied.clear()
    if (this.engine.dialer.state !== 'closed') for (const [subscriber, key] of denied) this.join(key, subscriber)
  }

  /** @param {TidelockError} error goes, once, to each subscriber that has asked for it and still has no result */
  reportOutage(error) {
    for (const query of this.queries.values()) for (const one of query.subscribers) {
      if (!one.seen) notify(one.onOutage, error)
      one.onOutage = undefined
    }
  }

  /** @param {string} key */
  open(key) {
    const args = (/** @type {string | undefined} */ id) => `[${key},${encode(id ?? null)},{"patches":true,"steps":true}]`
    const onError = (/** @type {TidelockError} */ error) => {
      this.forget(key, query)
      for (const one of query.subscribers) {
        query.subscribers.delete(one)
        if (one.stopped) continue // by the callback of another
        if (error.code === 'DENIED') this.denied.set(one, key)
        notify(one.onError, error)
      }
    }
    /** @type {LiveQuery} */
    const query = { stream: new Stream(this.engine, 'tidelock.live', args, () => {}, { onError }), subscribers: new Set() }
    query.stream.onResult = (result, connection) => this.receive(query, result, connection)
    query.stream.onRefused = () => this.advance()
    query.stream.onOverLimit = error => this.waitForRoom(query, error)
    this.engine.follow(query.stream)
    this.queries.set(key, query)
    return query
  }

  /** @type {(key: string, query: LiveQuery) => void} */
  forget(key, query) {
    query.stream.stop()
    this.queries.delete(key)
    this.held.delete(query)
    this.overLimit.delete(query)
    queueMicrotask(() => this.advance())
  }

  /** @type {(query: LiveQuery, error: TidelockError) => void} */
  waitForRoom(query, { code, message }) {
    if (this.overLimit.has(query)) return
    this.overLimit.add(query)
    this.held.delete(query)
    if (!this.timer) this.retryLater(0)
    query.shown = query.latest = { index: 0, json: '', error: { code, message } }
    for (const one of [...query.subscribers]) showResult(query, one)
    this.advance()
  }

  /** @param {number} attempts */
  retryLater(attempts) {
    this.timer = setTimeout(() => this.retry(attempts + 1), 4 * backoff(attempts + 4))
  }

  /**
   * Only the oldest query asks for room, so that refusals do not use up the user's rate. If it is accepted, the next follows at once.
   * @param {number} attempts
   */
  retry(attempts) {
    const { engine } = this, [query] = this.overLimit
    clearTimeout(this.timer)
    this.timer = undefined
    if (!query || engine.dialer.state === 'closed') return
    this.retryLater(attempts)
    if (!query.stream.connection) engine.due.add(query.stream)
    engine.flush()
  }

  /** @type {(query: LiveQuery, result: any, connection: Connection) => void} */
  receive(query, { known, patch, error, index }, connection) {
    if (!known) {
      const { message } = connection // `value` is the last field of the result, and the result is its last map
      const json = error ? '' : patch ? applyPatch(query.latest?.json ?? '', patch)
        : message.slice(message.indexOf('"value":') + '"value":'.length, message.lastIndexOf('}'))
      query.latest = { index, json, error }
    } else if (query.latest && !query.shown) { // the new user has the same result as the previous one
      query.latest = { ...query.latest, index }
    }
    // During a login, the previous user's connection may still deliver results.
    if (query.latest !== query.shown && this.engine.identity !== undefined) this.held.add(query)
    this.agreedOn = undefined
    connection.onStep = () => this.step(connection)
    if (this.overLimit.delete(query)) this.retry(0)
  }

  /** @param {Connection} connection */
  step(connection) {
    this.agreedOn = connection
    this.advance()
  }

  // Shows the held results, if the node has said that they agree and no query on display is missing there.
  advance() {
    const { engine } = this, missing = (/** @type {Stream} */ stream) => stream.onResult && stream.position && !stream.refused
    if (engine.dialer.state === 'closed') return
    if (this.held.size > 0 && (!this.agreedOn || this.agreedOn.closed || [...engine.unopened].some(missing))) return
    const queries = [...this.held]
    this.held.clear()
    for (const query of queries) query.shown = query.latest
    for (const query of queries) for (const one of [...query.subscribers]) if (engine.streams.has(query.stream)) showResult(query, one)
    for (const callback of this.waiting.splice(0)) callback()
  }

  /** @param {Function} callback is called once the application has seen the results that have arrived */
  whenShown(callback) {
    if (this.held.size > 0) this.waiting.push(callback)
    else callback()
  }
}
