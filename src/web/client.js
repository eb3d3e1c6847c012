// The tidelock client for browsers and Node. `tidelock help clients` describes it.
//
// It is one file because nodes serve it as /client.js. A Connection is one WebSocket; the Dialer keeps one open to a healthy node; the
// Engine sends calls and streams over it, and sends them again when it is replaced. A TaskWorker runs tasks through the Engine.

/** @typedef {'connecting' | 'connected' | 'closed'} State */
/** @typedef {string | null | undefined} Token */
/** @typedef {(refused?: string) => Token | Promise<Token>} TokenSource is called again with a token that has expired or was refused */
/**
 * @typedef {object} Options
 * @property {string | TokenSource} [token] in Node, TIDELOCK_TOKEN by default, unless `guest` is set
 * @property {boolean} [guest] without a token, act as a guest, whose credential is kept in localStorage
 * @property {number} [timeout] ms for a call, including retries (10,000)
 * @property {boolean} [discover] false: use only the given addresses
 * @property {boolean} [tls] use TLS for addresses without a scheme
 * @property {string | Uint8Array} [ca] in Node, the PEM certificates to trust; implies `tls`
 * @property {number} [ttl] ms for which the session outlives a silent client (30,000; 180,000 in a page)
 * @property {(state: State, error?: TidelockError) => void} [onState]
 * @property {() => void} [onSessionLost] the session has expired, and the next command opens another
 * @property {any} [WebSocket] a class to use instead of the global one or that of the package `ws`
 */
/** @typedef {{ timeout?: number, read?: 'linearizable' | 'lease' | 'stale', traceparent?: string }} CallOptions */
/** @typedef {readonly unknown[] | Record<string, unknown>} Args positional, or named */
/** @typedef {{ id: string, topic: string, key: any, data: any }} WatchEvent */
/** @typedef {(error: TidelockError) => void} OnError */
/** @typedef {{ from?: string, prefix?: string | Uint8Array, onStart?: (from: string) => void, onError?: OnError }} WatchOptions */
/**
 * @typedef {object} Task
 * @property {number} id
 * @property {string} key the same in every attempt, so that the other side can drop duplicates
 * @property {number} attempt from 1
 * @property {string} [traceparent] the trace context of the command that ordered it
 * @property {AbortSignal} signal aborts when the attempt has timed out, was cancelled or has lost its lease, or the client is closed
 */
/** @typedef {(input: any, task: Task) => unknown} Handler */
/**
 * @typedef {object} WorkOptions
 * @property {number} [concurrency] tasks at once, from 1 (the default) to 1,000
 * @property {(error: any, task?: Task) => void} [onError] gets the handler's exceptions other than TaskError, and the worker's problems
 */
/** @typedef {{ stop: () => Promise<void> }} Worker `stop` takes no more tasks, and waits until the running ones are reported */
/**
 * @typedef {object} Client
 * @property {(name: string, args?: Args, options?: CallOptions) => Promise<any>} call runs a command or a query
 * @property {(name: string, args?: Args, options?: CallOptions) => Promise<{ value: any, index: number }>} request also gives the log index
 * @property {(calls: readonly (readonly [string, Args?])[], options?: CallOptions) => Promise<any[]>} batch runs all commands or none
 * @property {(name: string, args: Args, onValue: (value: any, index: number) => void, onError?: OnError) => () => void} live
 * @property {(what: string, onEvent: (event: WatchEvent) => void, options?: WatchOptions) => () => void} watch `MOUNT` or `MOUNT.TOPIC`
 * @property {(name: string, handler: Handler, options?: WorkOptions) => Worker} work runs the tasks `MOUNT.TASK`
 * @property {State} state
 * @property {() => Promise<void>} close
 */
/**
 * @template D
 * @typedef {D extends { args: infer A extends unknown[], result: infer R } ? (...args: A) => Promise<R> : never} Method
 */
/**
 * @template A
 * @typedef {unknown[] extends A ? Record<string, unknown>
 *   : A extends [(infer N)?] ? Exclude<Extract<N, object>, unknown[]> : never} Named
 */
/**
 * @template D
 * @typedef {D extends { args: infer A, result: infer R }
 *   ? { live(args: A | Named<A>, onValue: (value: R, index: number) => void, onError?: OnError): () => void } : never} Live
 */
/**
 * @template S the interface `Services` that `tidelock types --ts` prints
 * @typedef {{ [M in Exclude<keyof S, keyof Client>]: S[M] extends { commands: infer C, queries: infer Q }
 *   ? { [N in keyof C]: Method<C[N]> } & { [N in keyof Q]: Method<Q[N]> & Live<Q[N]> } : any }} Mounts
 */

const TICK_MS = 250
const PING_BUSY_MS = 500, PING_IDLE_MS = 2000 // between pings, with and without calls in progress
const PATIENCE_MS = 1500 // for a sign of life; it doubles while all nodes are too slow
const SETTLED_MS = 1000 // a connection of this age is not a failed attempt
const GRACE_MS = 250 // after a call's timeout, for the node's own and more precise error
const CALLS_MAX = 10_000
const WINDOW = 500 // commands above `done_below`; a session keeps 1,000 results by default
const MESSAGE_BYTES_MAX = 2 * 1024 * 1024 - 1024 // a node closes the connection at 2 MiB
const REPORT_LENGTH = 256 * 1024 // characters in a batch of outcomes; the arguments of a call may have 1 MiB
const HUNG_MS = 1000 // after its timeout, a handler has this long to end
const HUNG_MAX = 100 // hung handlers that take no slot
const QUIET_MS = 10_000 // without onError, a worker prints each code of a failed attempt once in this time
const DELAY_MAX_MS = 2 ** 31 - 1 // a longer timer fires at once
const TEMPORARY = ['NO_LEADER', 'PARKED', 'BUSY', 'TIMEOUT', 'LOST']
const OUTAGE = ['NO_LEADER', 'TIMEOUT', 'LOST']
const UNACCEPTABLE = ['BAD_ARGS', 'BAD_REQUEST', 'TOO_LARGE', 'BUDGET'] // a report would be refused again because of its contents

/** @type {any} */
const host = globalThis
const now = () => performance.now()

export class TidelockError extends Error {
  /** @param {{ code: string, message: string, data?: any, definite?: boolean, index?: number, command?: number }} fields */
  constructor({ code, message, data, definite = true, index, command }) {
    super(message)
    this.name = 'TidelockError'
    this.code = code
    this.data = data
    /** True if the call had no effect; false if its outcome is unknown. */
    this.definite = definite
    this.index = index
    /** The position, from 1, of the command that failed in a batch. */
    this.command = command
    /** True if the error has ended a live query or a watch. */
    this.ended = false
  }
}

/** Thrown by a task's handler. Any other exception is an unknown outcome, and the task is tried again. */
export class TaskError extends Error {
  /**
   * @param {string} code in capitals
   * @param {string} [message]
   * @param {{ definite?: boolean, retry?: boolean, data?: unknown }} [options] `definite`: this attempt had no effect
   */
  constructor(code, message = code, { definite = false, retry = true, data } = {}) {
    super(message)
    this.name = 'TaskError'
    this.code = code
    this.definite = definite
    this.retry = retry
    this.data = data
  }
}

/** @type {(code: string, message: string, definite?: boolean) => TidelockError} */
const failure = (code, message, definite) => new TidelockError({ code, message, definite })

/** @type {(attempts: number) => number} */
const backoff = attempts => Math.min(1000, 4 * 2 ** attempts) * (1 + Math.random()) / 2

/**
 * Calls the application. Its exception is reported as uncaught, but does not interrupt the client.
 * @param {Function | undefined} callback
 * @param {unknown[]} args
 */
function notify(callback, ...args) {
  try {
    callback?.(...args)
  } catch (error) {
    queueMicrotask(() => { throw error })
  }
}

/**
 * Returns the key of an object that has the form in which JSON carries bytes, or a map that is not an object.
 * @type {(value: any) => string | undefined}
 */
const tagOf = value => ['$base64', '$map'].find(tag => value?.[tag] !== undefined && Object.keys(value).length === 1)

/**
 * A replacer for JSON.stringify that writes values as the nodes do, and rejects those that JSON would silently change.
 * @this {any}
 * @param {string} key
 * @param {any} value
 */
export function replacer(key, value) {
  const original = this[key] // `value` has been through Buffer's toJSON
  if (original instanceof Uint8Array) return { $base64: btoa(Array.from(original, byte => String.fromCharCode(byte)).join('')) }
  if (value instanceof Set || value instanceof ArrayBuffer || typeof value === 'number' && !Number.isFinite(value))
    throw new TypeError(`${value} has no JSON form`)
  if (value instanceof Map) return { $map: [...value] }
  return tagOf(value) ? { $map: Object.entries(value) } : value
}

/**
 * The matching reviver for JSON.parse. A map with a key that is not UTF-8 becomes a Map.
 * @type {(key: string, value: any) => any}
 */
export function reviver(_, value) {
  const tag = tagOf(value)
  if (!tag) return value
  if (tag === '$base64') return Uint8Array.from(atob(value.$base64), letter => letter.charCodeAt(0))
  return value.$map.every((/** @type {unknown[]} */ [key]) => typeof key === 'string') ? Object.fromEntries(value.$map) : new Map(value.$map)
}

/** @type {(args?: Args) => readonly unknown[]} */
const listOf = (args = []) => Array.isArray(args) ? args : args?.constructor === Object && Object.keys(args).length === 0 ? [] : [args]

/** @param {unknown} value */
function encode(value) {
  let json
  try {
    json = JSON.stringify(value, replacer)
  } catch (error) {
    throw failure('BAD_ARGS', `the arguments cannot be sent: ${/** @type {Error} */ (error).message}`)
  }
  if (json.length * 3 > MESSAGE_BYTES_MAX && new TextEncoder().encode(json).length > MESSAGE_BYTES_MAX)
    throw failure('TOO_LARGE', 'the arguments are larger than 2 MiB as JSON')
  return json
}

/** @typedef {(error: TidelockError | undefined, value?: any, index?: number) => void} Reply */

// One WebSocket. Replies are callbacks, not promises, so that they run in order with the notifications around them.
class Connection {
  /** @type {Map<number, Reply>} */
  replies = new Map()
  /** @type {Map<number, Stream>} by the id of the request that opened them */
  streams = new Map()
  /** @type {Record<string, { commands: object, queries: object, open: boolean }>} */
  services = {}
  lastId = 0
  ready = false
  closed = false
  current = false // as of the last ping
  healthy = false // it also knows a leader
  openedAt = now()
  pingedAt = now()
  /** @type {{ since: number, ticks: number } | undefined} the silence since the handshake began, or since an unanswered ping */
  silence = { since: now(), ticks: 0 }

  /**
   * @param {any} socket
   * @param {string} url
   * @param {(error: TidelockError) => void} onClose
   */
  constructor(socket, url, onClose) {
    this.socket = socket
    this.url = url
    this.onClose = onClose
    // A browser does not tell a page that its origin was refused.
    const origin = globalThis.location?.origin
    const isCrossOrigin = origin && !url.startsWith(`${origin.replace('http', 'ws')}/`)
    const originHint = isCrossOrigin ? `; if the node runs, it may need --http-origin ${origin}` : ''
    socket.onmessage = (/** @type {MessageEvent} */ event) => this.receive(event.data)
    socket.onerror = (/** @type {ErrorEvent} */ event) => this.close((event.message || `the connection failed${originHint}`)
      + (/ 403$/.test(event.message) && url.startsWith('ws:') ? '; if the cluster has a key, connect with TLS (the option ca)' : ''))
    socket.onclose = () => this.close('the connection was closed')
  }

  /**
   * @param {string} name
   * @param {string} args as JSON
   * @param {object} options
   * @param {Reply} reply
   */
  send(name, args, options, reply) {
    const id = ++this.lastId
    this.replies.set(id, reply)
    this.socket.send(`[0,${id},${JSON.stringify(name)},${args},${JSON.stringify(options)}]`)
    return id
  }

  /** @type {(name: string, args?: unknown[], options?: object) => Promise<any>} */
  ask = (name, args = [], options = {}) => new Promise((resolve, reject) => {
    if (this.closed) reject(failure('LOST', 'the connection was closed'))
    else this.send(name, encode(args), options, (error, value) => error ? reject(error) : resolve(value))
  })

  /** @param {string} json */
  receive(json) {
    if (this.closed) return
    let message
    try {
      message = [...JSON.parse(json, json.includes('{"$') ? reviver : undefined)]
    } catch {
      return this.close('this is not a tidelock node')
    }
    this.silence &&= { since: now(), ticks: 0 }
    if (message[0] === 1) {
      const [, id, error, value, index] = message
      const reply = this.replies.get(id)
      this.replies.delete(id)
      return reply?.(error ? new TidelockError(error) : undefined, value, index)
    }
    const [, name, params] = message
    if (name === 'tidelock.goodbye') this.close('the node has shut down', true)
    else this.streams.get(name.startsWith('tidelock.live') ? params[0].live : params.at(-1))?.receive(name, params)
  }

  /**
   * @param {string} reason
   * @param {boolean} definite the node has accepted none of the unanswered requests
   */
  close(reason, definite = false) {
    if (this.closed) return
    this.closed = true
    if (this.socket.terminate) this.socket.terminate() // `ws` would wait 30 s for a hung node
    else this.socket.close()
    const message = `${this.url}: ${reason}`
    this.onClose(failure('NO_LEADER', message))
    for (const reply of this.replies.values()) reply(failure(definite ? 'NO_LEADER' : 'LOST', message, definite))
  }
}

/** @type {(address: string, tls: boolean) => string} */
function socketUrl(address, tls) {
  const url = new URL(address.includes('://') ? address.replace(/^http/i, 'ws') : `${tls ? 'wss' : 'ws'}://${address}`)
  if (!/^wss?:$/.test(url.protocol)) throw new TypeError(`${address} is not an address: use HOST:PORT or an http or https URL`)
  return `${url.origin}${url.pathname.replace(/\/?$/, '/')}v1/socket`
}

/** @param {Options} options */
async function socketClass({ WebSocket, ca }) {
  if (WebSocket) return WebSocket
  if (host.WebSocket && (!ca || !host.process?.versions?.node)) return host.WebSocket
  const name = 'ws' // not a literal, so that bundlers leave it out
  return (await import(/* webpackIgnore: true */ /* @vite-ignore */ name)).default
}

/**
 * Returns the issuer and subject of a JWT that a node has accepted. Any other token is its own identity, as it is for sessions.
 * @param {string} token
 */
function identityOf(token) {
  try {
    const bytes = Uint8Array.from(atob(token.split('.')[1].replace(/-/g, '+').replace(/_/g, '/')), letter => letter.charCodeAt(0))
    const { iss, sub } = JSON.parse(new TextDecoder().decode(bytes))
    return iss && sub ? `${iss}|${sub}` : token
  } catch {
    return token
  }
}

// What the client presents to nodes: the application's token, or else a guest's credential.
class Credentials {
  token = ''
  guest = ''
  loaded = false

  /**
   * @param {Options} options
   * @param {string} url separates the guests of the clusters that one origin uses
   */
  constructor({ token, guest = false }, url) {
    this.source = token ?? (guest ? undefined : /** @type {Token} */ (host.process?.env?.TIDELOCK_TOKEN))
    this.allowsGuest = guest
    this.key = `tidelock_guest ${url}`
  }

  // A token is kept until it is refused, so that a failover does not depend on the login provider.
  async load() {
    if (this.loaded) return
    const { source } = this
    this.token = (typeof source === 'function' ? await source(this.token || undefined) : source)?.trim() ?? ''
    this.loaded = true
  }

  /** @type {(connection: Connection) => Promise<string>} returns the identity that the connection now has */
  async present(connection) {
    if (!this.token && this.allowsGuest && !(this.guest ||= this.stored())) {
      const { token } = await connection.ask('tidelock.guest')
      this.guest = this.stored() || token // another tab may have been faster
      this.storage(storage => storage.setItem(this.key, this.guest))
    }
    const token = this.token || this.guest
    if (token) await connection.ask('tidelock.auth', [token])
    return identityOf(token)
  }

  /**
   * Prepares another credential after a refusal, and returns false if there can be none.
   * @param {boolean} everywhere a guest's identity cannot be recovered, so the refusal of one node does not discard it
   */
  renew(everywhere) {
    const asGuest = !this.token && this.guest !== ''
    if (asGuest && everywhere) {
      if (this.stored() === this.guest) this.storage(storage => storage.removeItem(this.key))
      this.guest = ''
    }
    this.loaded = false
    return asGuest || typeof this.source === 'function'
  }

  /** @returns {string} */
  stored() {
    return this.storage(storage => storage.getItem(this.key)) ?? ''
  }

  /** @type {(use: (storage: any) => any) => any} */
  storage(use) {
    try {
      return use(host.localStorage)
    } catch {
      return undefined // it is missing, blocked or full, so the guest lasts as long as this client
    }
  }
}

// Keeps one connection open, and replaces it when its node dies, hangs or cannot serve.
class Dialer {
  /** @type {Connection | undefined} */
  connection
  /** @type {State} */
  state = 'connecting'
  error = failure('NO_LEADER', 'no node has answered') // why the last connection ended
  failures = 0 // connections since the last settled one
  timeouts = 0 // those that ended in silence
  denials = 0 // those that refused the token
  cluster = '' // whose members were discovered
  /** @type {any} */
  timer

  /**
   * @param {readonly string[]} addresses
   * @param {Options} options
   * @param {Engine} engine
   */
  constructor(addresses, options, engine) {
    if (addresses.length === 0) throw new TypeError('connect needs at least one address')
    if (typeof options.ca === 'string' && options.ca && !options.ca.includes('-----BEGIN'))
      throw new TypeError('ca must be the contents of a PEM file, not its path: pass readFileSync(path)')
    this.options = options
    this.engine = engine
    this.tls = Boolean(options.tls || options.ca || host.location?.protocol === 'https:' || addresses.some(one => /^(https|wss):/i.test(one)))
    this.seeds = this.urls = addresses.map(address => socketUrl(address, this.tls))
    this.discover = options.discover !== false && this.seeds.every(url => url === socketUrl(new URL(url).origin, this.tls))
    this.url = ''
    this.credentials = new Credentials(options, [...this.seeds].sort()[0])
    this.socketClass = socketClass(options)
    this.dial()
  }

  async dial() {
    clearTimeout(this.timer)
    this.timer = undefined
    const Socket = await this.socketClass.catch(() => undefined)
    const problem = await this.credentials.load().catch(error => failure('DENIED', `cannot get a token: ${messageOf(error)}`))
    if (this.state === 'closed') return
    if (problem) return this.redial(problem)
    if (!Socket) return this.engine.close(failure('BAD_REQUEST', 'this client needs the package ws here: run npm install ws'))
    const url = this.url = this.urls[(this.urls.indexOf(this.url) + 1) % this.urls.length]
    try {
      const socket = Socket === host.WebSocket ? new Socket(url) : new Socket(url, { ca: this.options.ca })
      const connection = this.connection = new Connection(socket, url, error => this.redial(error))
      socket.onopen = () => this.greet(connection).catch(error => this.refused(connection, error))
    } catch (error) {
      this.redial(failure('NO_LEADER', `${url}: ${/** @type {Error} */ (error).message}`))
    }
  }

  /** @param {TidelockError} error */
  redial(error) {
    this.connection = undefined
    if (this.state === 'closed') return
    this.error = error
    // Every address gets an attempt before the pause grows.
    this.timer = setTimeout(() => this.dial(), backoff(Math.floor(this.failures++ / this.urls.length)))
    this.engine.disconnected()
    this.report('connecting', error)
    if (this.failures < 3 * this.urls.length) return
    // This is no ordinary failover. A client that has never connected, or a worker without calls, would otherwise say nothing.
    if (this.failures === 3 * this.urls.length) notify(this.options.onState, this.state, error)
    for (const worker of this.engine.workers) worker.warn(error)
  }

  /** @param {Connection} connection */
  async greet(connection) {
    const identity = await this.credentials.present(connection)
    const [pong, services] = await Promise.all([connection.ask('tidelock.ping'),
      connection.ask('tidelock.commands', [], { read: 'stale', timeout_ms: 1000 }).catch(() => ({}))]) // a starting node may not answer
    if (connection.closed) return
    this.denials = 0
    this.engine.actAs(identity)
    connection.services = services
    connection.ready = true
    this.examine(connection, pong)
  }

  /** @type {(connection: Connection, error: TidelockError) => void} */
  refused(connection, error) {
    connection.close(error.message)
    if (error.code !== 'DENIED') return
    // One node may not know a new token yet, so each is asked. A renewed credential gets a round of its own.
    const limit = this.urls.length * (this.credentials.renew(++this.denials % this.urls.length === 0) ? 2 : 1)
    if (this.denials < limit) return
    this.engine.failAll(error)
    if (this.denials === limit && this.state !== 'closed') notify(this.options.onState, this.state, error)
  }

  /** @type {(connection: Connection, pong: { cluster: string, leader: number, addresses: string[], current: boolean }) => void} */
  examine(connection, { cluster, leader, addresses, current }) {
    // Behind a tunnel or a proxy, a member's address may lead to another cluster.
    if (cluster !== this.cluster && !this.seeds.includes(connection.url)) return connection.close('it is not a member of this cluster')
    connection.silence = undefined
    connection.current = current
    connection.healthy = current && Boolean(leader)
    if (connection.healthy) for (const worker of this.engine.workers) worker.inOutage = false
    if (this.discover && addresses.length > 0) {
      this.cluster = cluster
      this.urls = [...new Set([...this.seeds, ...addresses.map(one => socketUrl(one, this.tls))])]
    }
    if (connection.healthy && now() - connection.openedAt >= SETTLED_MS) this.failures = 0
    if (connection.healthy && now() - connection.pingedAt < PATIENCE_MS / 2) this.timeouts = 0 // a slow link still needs the patience
    if (!current && this.urls.length > 1 || !connection.healthy && this.engine.needsLeader()) this.leave('the node has no leader')
    if (connection.closed) return
    if (current) this.report('connected')
    else this.report('connecting', failure('NO_LEADER', `${connection.url}: the node is not up to date`))
    this.engine.flush()
  }

  /**
   * Moves to the next node. Once all have been tried it stays for a while at each, which can still answer stale reads.
   * @param {string} reason
   */
  leave(reason) {
    const { connection } = this
    if (connection && (this.failures < this.urls.length - 1 || now() - connection.openedAt >= SETTLED_MS)) connection.close(reason)
  }

  /** @param {number} interval ms between pings */
  check(interval) {
    const { connection } = this
    if (connection?.silence) {
      const patience = PATIENCE_MS * 2 ** Math.min(4, Math.floor(this.timeouts / this.urls.length))
      // The first tick after this process has slept comes before the messages that arrived meanwhile.
      if (now() - connection.silence.since < patience || ++connection.silence.ticks < 2) return
      this.timeouts++
      connection.close('the node does not answer')
    } else if (connection && now() - connection.pingedAt >= interval) {
      connection.pingedAt = now()
      connection.silence = { since: now(), ticks: 0 }
      connection.send('tidelock.ping', '[]', {}, (error, pong) => error ? connection.close(error.message) : this.examine(connection, pong))
    }
  }

  // The page is visible again, or the network is back.
  wake() {
    if (this.timer) this.dial()
    else this.check(0)
  }

  /** @type {(state: State, error?: TidelockError) => void} */
  report(state, error) {
    if (state === this.state || this.state === 'closed') return
    this.state = state
    notify(this.options.onState, state, error)
  }
}

// A live query or a watch. `position` is the id of the last result or event, from which any node can resume it.
class Stream {
  /** @type {string | undefined} */
  position
  order = 0
  attempts = 0
  id = 0
  /** @type {Connection | undefined} set while the stream is requested or open there */
  connection
  /** @type {string[]} the nodes that cannot resume from the position */
  lacking = []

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
    this.position = from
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
      if (first.error) notify(this.onError, new TidelockError({ ...first.error, index: first.index }))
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
    } else if (TEMPORARY.includes(error.code)) {
      engine.postpone(this, error)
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

/** @typedef {{ id: string, seq: number, pending: Set<number>, usedAt: number }} Session `pending` is in ascending order */
/**
 * @typedef {object} Call
 * @property {string} name
 * @property {string} args as JSON
 * @property {'query' | 'command' | 'admin' | 'session' | 'work'} [kind] `admin` may change the cluster without a session, so it cannot be
 *   repeated; `work` is idempotent, and its caller encodes the arguments
 * @property {string} [read]
 * @property {string} [traceparent]
 * @property {number} order
 * @property {number} timeout
 * @property {number} deadline
 * @property {number} attempts
 * @property {any} [timer]
 * @property {{ session: Session, seq: number }} [ticket]
 * @property {boolean} [sent] an attempt is unanswered
 * @property {boolean} [unknown] an earlier attempt may have had an effect
 * @property {boolean} [described] its kind is from interfaces that were read for it
 * @property {TidelockError} [error] of the last attempt
 * @property {{ value: any, index: number }} [result] a command that has one only waits for the live queries
 * @property {(result: { value: any, index: number }) => void} resolve
 * @property {OnError} reject
 */

class Engine {
  /** @type {Set<Call>} all unfinished calls */
  calls = new Set()
  /** @type {Set<Stream>} */
  streams = new Set()
  /** @type {Set<Stream>} those that the node has not accepted yet */
  unopened = new Set()
  /** @type {Set<Call | Stream>} to be sent as soon as there is a connection */
  due = new Set()
  /** @type {Set<Call>} commands that wait for a sequence number */
  unnumbered = new Set()
  /** @type {Set<Call>} successful commands that wait for live queries to open */
  unsynced = new Set()
  /** @type {Set<TaskWorker>} */
  workers = new Set()
  /** @type {Session | undefined} */
  session
  sessionRequested = false
  /** @type {string | undefined} the user or token of the last connection */
  identity
  order = 0
  listeners = new AbortController()

  /**
   * @param {readonly string[]} addresses
   * @param {Options} options
   */
  constructor(addresses, options) {
    this.options = options
    this.ttl = options.ttl ?? (host.document ? 180_000 : 30_000) // a hidden page's timers may run only once a minute
    this.dialer = new Dialer(addresses, options, this)
    this.ticker = setInterval(() => this.tick(), Math.min(TICK_MS, this.ttl / 6))
    const { signal } = this.listeners
    for (const type of ['online', 'pageshow', 'visibilitychange']) host.addEventListener?.(type, () => this.dialer.wake(), { signal })
    host.addEventListener?.('pagehide', () => this.endSession(), { signal })
  }

  tick() {
    this.dialer.check(this.calls.size > 0 ? PING_BUSY_MS : PING_IDLE_MS)
    const { session } = this
    if (!session || this.sessionRequested || now() - session.usedAt < this.ttl / 3) return
    this.requestSession('tidelock.session_keep', session.id, () => {}, error => {
      if (error.code === 'SESSION_EXPIRED') this.expire(session)
    })
    session.usedAt = now()
  }

  /** @type {(name: string, argument: unknown, onValue: (value: any) => void, onError: OnError) => void} */
  requestSession(name, argument, onValue, onError) {
    this.sessionRequested = true
    this.request(name, [argument], {}, 'session').then(({ value }) => onValue(value), onError).then(() => {
      this.sessionRequested = false
      this.flush()
    })
  }

  openSession() {
    const opened = (/** @type {string} */ id) => { this.session = { id, seq: 0, pending: new Set(), usedAt: now() } }
    this.requestSession('tidelock.session_open', this.ttl, opened, error => {
      if (TEMPORARY.includes(error.code) && error.code !== 'PARKED') return // flush() asks again while commands wait
      const refusal = () => new TidelockError({ ...error, message: error.message, definite: true })
      for (const call of this.unnumbered) if (!this.reclassify(call, error)) this.finish(call, refusal())
    })
  }

  /** @param {Session} session */
  expire(session) {
    if (this.session !== session) return
    this.session = undefined
    notify(this.options.onSessionLost)
  }

  /**
   * Ends the calls and the session of the previous user, if a new connection has another.
   * A retry would run in the wrong name, and perhaps twice.
   * @param {string} identity
   */
  actAs(identity) {
    const previous = this.identity ?? identity
    this.identity = identity
    if (identity === previous) return
    for (const call of [...this.calls]) this.finish(call, failure('DENIED', 'the user has changed since this call was made'))
    if (this.session) this.expire(this.session)
  }

  async endSession() {
    const { session, dialer: { connection } } = this
    this.session = undefined
    if (session && connection?.ready) await connection.ask('tidelock.session_end', [session.id]).catch(() => {})
  }

  /** @type {(name: string, args?: any, options?: CallOptions, kind?: Call['kind']) => Promise<{ value: any, index: number }>} */
  request(name, args, { timeout = this.options.timeout ?? 10_000, read, traceparent } = {}, kind = undefined) {
    return new Promise((resolve, reject) => {
      if (this.dialer.state === 'closed') throw this.dialer.error
      if (typeof name !== 'string' || name.length > 256) throw failure('BAD_REQUEST', 'the name must be a string such as kv.set')
      if (!(timeout > 0 && timeout <= 600_000)) throw failure('BAD_REQUEST', 'the timeout must be from 1 to 600,000 ms')
      if (this.calls.size >= CALLS_MAX && !kind) throw failure('BUSY', `${CALLS_MAX} calls are in progress; wait for some to end`)
      const json = kind === 'work' ? args : encode(listOf(args))
      /** @type {Call} */
      const call = { name, args: json, kind, read, traceparent, order: ++this.order, timeout, deadline: 0, attempts: 0, resolve, reject }
      this.startClock(call)
      this.calls.add(call)
      this.due.add(call)
      this.flush()
    })
  }

  /** @param {Call} call */
  startClock(call) {
    clearTimeout(call.timer)
    call.deadline = now() + call.timeout
    call.timer = setTimeout(() => {
      const { connection, error } = this.dialer
      const unsent = connection?.ready ? failure('NO_LEADER', 'the cluster did not accept the call in time') : error
      this.finish(call, call.sent ? failure('TIMEOUT', 'no answer came in time', call.kind === 'query') : call.error ?? unsent)
    }, call.timeout + GRACE_MS)
  }

  /** @param {Stream} stream */
  follow(stream) {
    if (this.dialer.state === 'closed') throw this.dialer.error
    stream.order = ++this.order
    for (const set of [this.streams, this.unopened, this.due]) set.add(stream)
    this.flush()
    return () => stream.stop()
  }

  needsLeader() {
    return [...this.calls].some(call => call.kind === 'session' || call.read !== 'stale' && !/^tidelock\.(?!batch$)/.test(call.name))
  }

  // Sends everything that can be sent now.
  flush() {
    const { connection } = this.dialer
    if (!connection?.ready) return
    for (const item of this.due) {
      this.due.delete(item)
      if (item instanceof Stream) item.open(connection)
      else if (item.result) this.unsynced.add(item)
      else if (!(item.kind ??= kindOf(item, connection))) this.describe(item, connection)
      else if (item.kind === 'command' && !item.ticket) this.unnumbered.add(item)
      else this.send(item, connection)
    }
    for (const call of this.unnumbered) {
      if (!connection.current) break // a command that was never sent fails with a definite error
      const { session } = this
      if (!session && !this.sessionRequested) this.openSession()
      if (!session || session.seq - doneBelow(session) >= WINDOW) break
      // A new watch starts at the present, so it would miss the events of a command that overtook it.
      if (this.waitsFor(call, stream => !isLive(stream) && !stream.position && stream.attempts === 0)) break
      this.unnumbered.delete(call)
      call.ticket = { session, seq: ++session.seq }
      session.pending.add(session.seq)
      this.send(call, connection)
    }
    for (const call of this.unsynced) {
      if (this.waitsFor(call, isLive)) break
      this.unsynced.delete(call)
      this.send(call, connection)
    }
  }

  /**
   * Reads the interfaces again for a name that they lack. If it is still unknown, it is sent as a query, and the node explains.
   * @type {(call: Call, connection: Connection) => void}
   */
  describe(call, connection) {
    const options = { read: call.read, timeout_ms: Math.max(1, Math.ceil(call.deadline - now())) }
    connection.send('tidelock.commands', '[]', options, (error, services) => {
      if (!error) connection.services = services
      if (!this.calls.has(call)) return
      if (error) return this.failed(call, Object.assign(error, { definite: true }), connection)
      call.described = true
      call.kind = kindOf(call, connection) ?? 'query'
      this.due.add(call)
      this.flush()
    })
  }

  /**
   * Starts a call again if its refusal may mean that a deploy has turned a query into a command, or the reverse.
   * @type {(call: Call, error: TidelockError) => boolean}
   */
  reclassify(call, { code, index }) {
    const suspect = call.kind === 'query' ? code === 'BAD_REQUEST' || code === 'UNKNOWN_COMMAND' // the latter if the deploy overtook it
      : call.kind === 'command' && code === 'DENIED' && !index && !call.unknown
    if (!suspect || call.described || call.name.startsWith('tidelock.')) return false
    if (this.dialer.connection) this.dialer.connection.services = {}
    this.release(call)
    this.unnumbered.delete(call)
    call.kind = undefined
    call.described = true
    this.due.add(call)
    return true
  }

  /** @type {(call: Call, matters: (stream: Stream) => boolean) => boolean} */
  waitsFor(call, matters) {
    for (const stream of this.unopened) if (stream.order < call.order && matters(stream)) return true
    return false
  }

  /** @type {(call: Call, connection: Connection) => void} */
  send(call, connection) {
    const { ticket, result } = call, timeout_ms = Math.ceil(call.deadline - now())
    if (timeout_ms <= 0) return // its timer is about to end it
    /** @type {Reply} */
    const reply = (error, value, index = 0) => {
      call.sent = false
      if (!this.calls.has(call)) return
      if (error) this.failed(call, error, connection)
      else this.succeeded(call, { value, index })
      this.flush()
    }
    call.sent = true
    if (result) return void connection.send('tidelock.live_sync', `[${result.index}]`, { timeout_ms }, reply)
    if (ticket) ticket.session.usedAt = now()
    const options = ticket ? { session: ticket.session.id, seq: ticket.seq, done_below: doneBelow(ticket.session) }
      : call.kind === 'query' ? { query: true, read: call.read } : {}
    connection.send(call.name, call.args, { timeout_ms, traceparent: call.traceparent, ...options }, reply)
  }

  /** @type {(call: Call, result: { value: any, index: number }) => void} */
  succeeded(call, result) {
    if (call.result) return this.waitsFor(call, isLive) ? void this.unsynced.add(call) : this.finish(call) // the node may have ended one
    call.result = call.kind === 'work' ? Object.assign(result, { repeated: call.unknown }) : result
    if (call.kind !== 'command' || ![...this.streams].some(isLive)) return this.finish(call)
    this.release(call)
    this.startClock(call)
    call.order = ++this.order // live queries that begin later see the write anyway
    this.unsynced.add(call)
  }

  /** @type {(call: Call, error: TidelockError, connection: Connection) => void} */
  failed(call, error, connection) {
    if (call.kind === 'query') error.definite = true
    if (error.code === 'UNKNOWN_COMMAND') error.message = error.message.replace('no query', 'no command or query') // see describe()
    if (this.reclassify(call, error)) return
    if (call.ticket && error.code === 'SESSION_EXPIRED') {
      this.expire(call.ticket.session)
      if (call.unknown) return this.finish(call, error)
      this.release(call) // no attempt has run, so the next session may have it
      return void this.due.add(call)
    }
    if (!TEMPORARY.includes(error.code) || call.kind === 'admin' && !error.definite) return this.finish(call, error)
    call.error = error
    call.unknown ||= !error.definite
    if (connection.closed) return void this.due.add(call)
    if (now() >= call.deadline || error.code === 'PARKED' && this.dialer.failures >= this.dialer.urls.length) this.finish(call, error)
    this.postpone(call, error)
  }

  /**
   * Tries again after a temporary error. BUSY usually concerns the whole cluster, so it is rarely worth a new connection.
   * @type {(item: Call | Stream, error: TidelockError) => void}
   */
  postpone(item, error) {
    const { connection } = this.dialer
    setTimeout(() => {
      if (item instanceof Stream ? !this.streams.has(item) || item.connection : !this.calls.has(item)) return
      this.due.add(item)
      this.flush()
    }, backoff(item.attempts++))
    if (connection && (error.code !== 'BUSY' || item.attempts % 10 === 0)) this.dialer.leave(error.message)
    this.flush()
  }

  /** @param {Call} call */
  release(call) {
    call.ticket?.session.pending.delete(call.ticket.seq)
    call.ticket = undefined
  }

  /** @type {(call: Call, error?: TidelockError) => void} */
  finish(call, error = undefined) {
    // A refusal says nothing about an earlier attempt, unless it is the result that the log has stored for this sequence number.
    const stored = call.ticket && error?.index && error.code !== 'SESSION_EXPIRED' && error.code !== 'BUSY'
    clearTimeout(call.timer)
    this.release(call)
    for (const set of [this.calls, this.due, this.unnumbered, this.unsynced]) set.delete(call)
    if (call.result) call.resolve(call.result)
    else if (error?.definite && (call.sent && call.kind !== 'query' || call.unknown && !stored))
      call.reject(failure('LOST', `the outcome is unknown: an attempt got no answer, and then ${error.code}: ${error.message}`, false))
    else if (error) call.reject(error)
    if (this.unnumbered.size > 0) queueMicrotask(() => this.flush()) // the window may have moved
  }

  disconnected() {
    for (const stream of this.streams) {
      stream.connection = undefined
      this.unopened.add(stream)
      this.due.add(stream)
    }
  }

  /** @param {TidelockError} error */
  failAll(error) {
    for (const call of [...this.calls]) this.finish(call, error)
    for (const stream of [...this.streams]) stream.end(error)
  }

  /** @param {TidelockError} [error] why the client cannot go on, if the application has not closed it */
  async close(error) {
    const { dialer } = this
    if (dialer.state === 'closed') return
    dialer.error = error ?? failure('CLOSED', 'the client is closed')
    dialer.report('closed', error)
    clearTimeout(dialer.timer)
    clearInterval(this.ticker)
    this.listeners.abort()
    if (!error) for (const stream of this.streams) stream.stop()
    this.failAll(dialer.error)
    for (const worker of this.workers) worker.close()
    const hangUp = () => dialer.connection?.close('the client is closed')
    const timer = setTimeout(hangUp, PATIENCE_MS)
    await this.endSession()
    clearTimeout(timer)
    hangUp()
  }
}

/** @type {(stream: Stream) => boolean} */
const isLive = stream => stream.name === 'tidelock.live'

/** @type {(session: Session) => number} */
const doneBelow = session => session.pending.values().next().value ?? session.seq + 1

/** @type {(call: Call, connection: Connection) => Call['kind']} */
function kindOf({ name, read }, { services }) {
  const [mount, rest] = name.split(/\.(.*)/s), service = services[mount]
  if (mount === 'tidelock') return rest === 'batch' ? 'command' : read ? 'query' : 'admin'
  if (!service?.commands) return undefined
  if (Object.hasOwn(service.commands, rest)) return 'command'
  if (Object.hasOwn(service.queries, rest)) return 'query'
  if (service.open) return read ? 'query' : 'command'
  return /^tasks\./.test(rest) ? /\.(counts|list)$/.test(rest) ? 'query' : 'command' : undefined // interfaces leave out the operators' calls
}

/**
 * @typedef {object} Attempt
 * @property {Task} task
 * @property {string} lease
 * @property {AbortController} controller
 * @property {number} deadline
 * @property {number} leasedUntil the cluster does not let the lease expire before this time
 * @property {string} outcome as JSON
 * @property {{ code: string, message: string, data?: unknown, definite?: boolean, retry?: boolean }} [error] of the outcome
 * @property {boolean} [hung]
 * @property {boolean} [rejected]
 * @property {boolean} [repeated] a report whose answer was lost may have counted
 * @property {number} [pause] ms before its last report, while the state is full
 */

// Takes tasks while it has free slots, and reports their outcomes. An attempt keeps its slot until its report is answered, which bounds the
// memory. At most one take and one report are in progress, so whatever accumulates meanwhile forms the next batch.
class TaskWorker {
  /** @type {Map<number, Attempt>} the attempts whose leases are renewed, by task id */
  held = new Map()
  /** @type {Attempt[]} those that wait for the next report */
  finished = []
  busy = 0 // attempts that are not reported yet
  hung = 0 // those whose handlers run on after their timeouts
  updates = 0 // of the live query
  ready = 0 // the update that announced tasks, or 0 if there are none
  taking = false
  reporting = false
  stopping = false
  leaseMs = 0
  /** @type {any} */
  renewer
  lastCode = '' // an error that persists is passed to onError only once
  inOutage = false // likewise, although the codes of an outage vary
  printed = { until: 0, codes: new Set() }
  unfollow = () => {}
  onStopped = () => {}
  /** @type {Promise<void>} */
  stopped = new Promise(resolve => { this.onStopped = resolve })

  /**
   * @param {Engine} engine
   * @param {string} name
   * @param {Handler} handler
   * @param {WorkOptions} options
   */
  constructor(engine, name, handler, { concurrency = 1, onError }) {
    if (typeof name !== 'string' || !/^[^.]+\.[^.]+$/.test(name)) throw new TypeError('the name must be MOUNT.TASK, such as shop.charge')
    if (typeof handler !== 'function') throw new TypeError('a worker needs a handler')
    if (!Number.isInteger(concurrency) || concurrency < 1 || concurrency > 1000) throw new RangeError('concurrency must be from 1 to 1,000')
    this.engine = engine
    this.name = name
    this.handler = handler
    this.concurrency = concurrency
    this.hasCallback = Boolean(onError)
    this.onError = onError ?? ((error, task) => console.error('worker of %s: %s', name, error.code === 'UNKNOWN_COMMAND' && !task
      ? `the cluster has no task ${name}; waiting for a deploy that declares it` : `${error.code}: ${error.message}`))
    this.follow(0)
    engine.workers.add(this)
  }

  /** @param {number} failures in a row, as while the service is not deployed */
  follow(failures) {
    const onValue = (/** @type {unknown} */ value) => {
      failures = 0
      this.lastCode = ''
      this.ready = value ? ++this.updates : 0
      this.advance()
    }
    const onError = (/** @type {TidelockError} */ error) => {
      this.ready = 0
      if (error.ended) {
        const timer = setTimeout(() => this.follow(failures + 1), backoff(failures))
        this.unfollow = () => clearTimeout(timer)
      }
      this.warn(error)
    }
    const args = (/** @type {string | undefined} */ id) => encode([`${this.name}.ready`, [], id ?? null])
    this.unfollow = this.engine.follow(new Stream(this.engine, 'tidelock.live', args, onValue, { onError }))
  }

  freeSlots() {
    return this.concurrency - this.busy + Math.min(this.hung, HUNG_MAX)
  }

  advance() {
    if (!this.reporting && this.finished.length > 0) this.reportFinished()
    if (this.taking) return
    if (!this.stopping && this.ready && this.freeSlots() > 0) this.take()
    if (!this.stopping || this.busy > this.hung) return
    clearInterval(this.renewer)
    this.engine.workers.delete(this)
    this.onStopped()
  }

  async take() {
    this.taking = true
    const { ready } = this, began = now(), lease = Array.from({ length: 3 }, () => Math.random().toString(36).slice(2)).join('')
    // After a lost answer, the tasks are no longer ready, and only the same lease gets them.
    const answer = await this.repeat('take', encode([lease, this.freeSlots()]),
      code => this.stopping || !this.ready && !TEMPORARY.includes(code)).then(({ value }) => value, () => undefined)
    if (answer?.tasks.length > 0 && this.engine.workers.has(this)) {
      this.renewEvery(answer.lease_ms)
      for (const taken of answer.tasks) this.run(taken, lease, began, answer.timeout_ms)
    } else if (this.ready === ready) {
      this.ready = 0
    }
    this.taking = false
    this.advance()
  }

  /** @type {(taken: Omit<Task, 'signal'> & { input: unknown }, lease: string, began: number, timeout: number) => Promise<void>} */
  async run({ id, key, attempt: number, input, traceparent }, lease, began, timeout) {
    const controller = new AbortController(), task = { id, key, attempt: number, traceparent, signal: controller.signal }
    /** @type {Attempt} */
    const attempt = { task, lease, controller, deadline: began + timeout, leasedUntil: began + this.leaseMs, outcome: '' }
    this.abort(this.held.get(id), 'LOST', 'the task has a newer attempt')
    this.held.set(id, attempt)
    this.busy++
    let timer = setTimeout(() => {
      timer = setTimeout(() => this.giveUp(attempt), HUNG_MS)
      this.abort(attempt, 'TIMEOUT', 'the attempt has timed out')
    }, Math.min(timeout, DELAY_MAX_MS))
    timer.unref?.()
    let outcome
    try {
      outcome = { result: await this.handler.call(undefined, input, task) }
    } catch (error) {
      const { code, data, definite, retry } = error instanceof TaskError ? error : new TaskError('WORKER_ERROR')
      outcome = { error: attempt.error = { code, message: messageOf(error), data, definite, retry } }
      if (!this.hasCallback) this.printFailure(task, code, error instanceof TaskError ? messageOf(error) : error)
      else if (!(error instanceof TaskError)) notify(this.onError, error, task)
    }
    clearTimeout(timer)
    if (attempt.hung) this.hung--
    this.end(attempt, outcome)
    this.finished.push(attempt)
    queueMicrotask(() => this.advance()) // attempts that end together share a report
  }

  /** @type {(task: Task, code: string, detail: unknown) => void} */
  printFailure({ id, attempt }, code, detail) {
    if (now() >= this.printed.until) this.printed = { until: now() + QUIET_MS, codes: new Set() }
    if (!this.printed.codes.has(code)) console.error('worker of %s: task %d, attempt %d: %s:', this.name, id, attempt, code, detail)
    this.printed.codes.add(code)
  }

  /** @type {(attempt: Attempt, outcome: object) => void} */
  end(attempt, outcome) {
    const { id, key, attempt: number } = attempt.task
    try {
      attempt.outcome = encode({ id, key, attempt: number, ...outcome })
    } catch (error) {
      this.reject(attempt, error)
    }
  }

  /** @param {Attempt} attempt */
  giveUp(attempt) {
    attempt.hung = true
    this.tell(attempt, 'HANDLER_HUNG', 'the handler still runs after its timeout'
      + (++this.hung > HUNG_MAX ? `, and keeps its slot because ${HUNG_MAX} others hang; restart the worker` : ', so its slot is freed'))
    this.advance()
  }

  /** @type {(attempt: Attempt, code: string, message: string) => void} */
  tell({ task }, code, message) {
    notify(this.onError, failure(code, `task ${task.id} (key ${task.key}): ${message}`, false), task)
  }

  /** @type {(attempt: Attempt | undefined, code: string, message: string) => void} */
  abort(attempt, code, message) {
    if (!attempt || this.held.get(attempt.task.id) !== attempt) return
    this.held.delete(attempt.task.id)
    if (attempt.outcome) return // its own report may have ended the lease
    attempt.leasedUntil = 0
    attempt.controller.abort(new TaskError(code, message))
  }

  /**
   * Replaces an outcome that cannot be sent or stored. An error only loses its data. A result ends the task, because another
   * attempt would repeat the effect and fail in the same way.
   * @type {(attempt: Attempt, cause: unknown) => void}
   */
  reject(attempt, cause) {
    if (attempt.error?.data !== undefined) {
      attempt.error = { ...attempt.error, data: undefined, message: `(its data was dropped) ${attempt.error.message}` }
      return this.end(attempt, { error: attempt.error })
    }
    const error = attempt.error = { code: 'BAD_RESULT', message: messageOf(cause), retry: false }
    this.end(attempt, { error })
    attempt.rejected = true
    notify(this.onError, new TaskError(error.code, error.message, error), attempt.task)
  }

  async reportFinished() {
    this.reporting = true
    let length = 0
    const batch = this.finished.splice(0, this.finished.filter((one, i) => (length += one.outcome.length) <= REPORT_LENGTH || i === 0).length)
    await this.report(batch)
    this.reporting = false
    this.advance()
  }

  /** @type {(batch: Attempt[]) => Promise<void>} */
  async report(batch) {
    try {
      const { value: counted } = await this.repeat('report', `[[${batch.map(one => one.outcome)}]]`,
        code => UNACCEPTABLE.includes(code) || code === 'QUOTA' || this.stopping && (code === 'DENIED' || code === 'UNKNOWN_COMMAND'), batch)
      for (const [i, one] of batch.entries()) {
        // While the lease holds, the answer false to a repetition means that the first report has counted.
        if (counted[i] || one.error || one.repeated && now() < Math.min(one.leasedUntil, one.deadline)) continue
        this.tell(one, 'NOT_COUNTED', `the task had already ended, so its result ${one.repeated ? 'may not have counted' : 'did not count'}`)
      }
    } catch (/** @type {any} */ error) {
      const isRefused = UNACCEPTABLE.includes(error.code), isFull = error.code === 'QUOTA'
      if ((isRefused || isFull) && batch.length > 1) return void await Promise.all(batch.map(one => this.report([one])))
      if (isFull) return this.postpone(batch[0], error)
      if (isRefused && !batch[0].rejected) {
        this.reject(batch[0], error)
        return this.report(batch)
      }
      for (const one of batch) this.tell(one, error.code, `the outcome was not reported: ${error.message}`)
    }
    for (const one of batch) if (this.held.get(one.task.id) === one) this.held.delete(one.task.id)
    this.busy -= batch.length
  }

  /**
   * Reports an outcome that a full state has refused again later, and alone, so that smaller ones pass.
   * @type {(attempt: Attempt, error: TidelockError) => void}
   */
  postpone(attempt, error) {
    if (!attempt.pause) this.tell(attempt, 'QUOTA', `the worker keeps the outcome until there is room: ${error.message}`)
    attempt.pause = Math.min(2 * (attempt.pause ?? 50), 5000)
    setTimeout(() => this.report([attempt]).then(() => this.advance()), attempt.pause)
  }

  /** @param {number} leaseMs a deploy may change it */
  renewEvery(leaseMs) {
    if (leaseMs === this.leaseMs) return
    this.leaseMs = leaseMs
    clearInterval(this.renewer)
    const interval = Math.min(leaseMs / 3, 60_000)
    this.renewer = setInterval(async () => {
      const attempts = [...this.held.values()], began = now()
      if (attempts.length === 0) return
      try {
        const leases = encode([[...new Set(attempts.map(one => one.lease))]])
        const ids = new Set((await this.engine.request(`${this.name}.renew`, leases, { timeout: Math.max(interval, 1000) }, 'work')).value)
        for (const one of attempts) {
          if (ids.has(one.task.id)) one.leasedUntil = began + leaseMs
          else this.abort(one, 'LOST', 'the task was cancelled, or its lease ran out')
        }
      } catch (/** @type {any} */ error) {
        this.warn(error)
      }
    }, interval)
  }

  /** @type {(action: string, args: string, isFinal: (code: string) => boolean, batch?: Attempt[]) => Promise<{ value: any }>} */
  async repeat(action, args, isFinal, batch = []) {
    for (let failures = 0; ; failures++) {
      try {
        const answer = await this.engine.request(`${this.name}.${action}`, args, {}, 'work')
        for (const one of batch) one.repeated ||= /** @type {{ repeated?: boolean }} */ (answer).repeated
        return answer
      } catch (/** @type {any} */ error) {
        for (const one of batch) one.repeated ||= !error.definite
        if (this.engine.dialer.state === 'closed' || isFinal(error.code)) throw error
        this.warn(error)
        await new Promise(resolve => setTimeout(resolve, backoff(failures)))
      }
    }
  }

  /** @param {TidelockError} error */
  warn(error) {
    const isOutage = OUTAGE.includes(error.code)
    if (isOutage ? !this.inOutage : error.code !== this.lastCode && error.code !== 'CLOSED') notify(this.onError, error)
    if (isOutage) this.inOutage = true
    else this.lastCode = error.code
  }

  stop() {
    this.stopping = true
    this.unfollow()
    this.advance()
    return this.stopped
  }

  // The client is closed, so no outcome can be reported.
  close() {
    this.stop()
    clearInterval(this.renewer)
    this.engine.workers.delete(this)
    for (const attempt of this.held.values()) this.abort(attempt, 'CLOSED', 'the client is closed')
  }
}

/**
 * Describes any thrown value in a string that a node accepts: short, and without unpaired surrogates.
 * @type {(error: any) => string}
 */
const messageOf = error => (typeof error === 'object' && error ? `${error.message ?? 'an object was thrown'}` : String(error))
  .slice(0, 1024).replace(/\p{Cs}/gu, '\ufffd')

/**
 * Gives an object a property for every other name. `await` and JSON.stringify must not mistake one for their hooks.
 * @type {(target: object, make: (name: string) => unknown) => any}
 */
const withAnyName = (target, make) => new Proxy(target, {
  get: (_, name) => typeof name === 'symbol' || Object.hasOwn(target, name) || name === 'then' || name === 'toJSON'
    ? Reflect.get(target, name) : make(name),
})

function defaultAddresses() {
  if (/^https?:/.test(import.meta.url)) return new URL('.', import.meta.url).href
  return host.process?.env?.TIDELOCK_TO?.trim() || '127.0.0.1:7301,127.0.0.1:7302,127.0.0.1:7303'
}

/**
 * Returns a client at once. It connects in the background, and calls wait for that.
 * @template [S=Record<string, any>]
 * @param {string | readonly string[]} [addresses] each `HOST:PORT` or a URL; by default, the server of this module, or TIDELOCK_TO in Node
 * @param {Options} [options]
 * @returns {Client & Mounts<S>}
 */
export function connect(addresses = defaultAddresses(), options = {}) {
  const engine = new Engine(typeof addresses === 'string' ? addresses.split(',').map(one => one.trim()) : addresses, options)
  /** @type {Client} */
  const client = {
    request: (name, args, options) => engine.request(name, args, options),
    call: async (name, args, options) => (await engine.request(name, args, options)).value,
    batch: async (calls, options) => client.call('tidelock.batch', calls.map(([name, args]) => [name, listOf(args)]), options),
    live(name, args, onValue, onError) {
      const query = encode([name, listOf(args)]).slice(1, -1)
      return engine.follow(new Stream(engine, 'tidelock.live', id => `[${query},${encode(id ?? null)}]`, onValue, { onError }))
    },
    watch(what, onEvent, options = {}) {
      const [mount, topic] = what.split(/\.(.+)/s), filter = encode([mount, topic, options.prefix]).slice(1, -1)
      return engine.follow(new Stream(engine, 'tidelock.watch', id => `[${filter},${encode(id ?? null)},true,true]`, onEvent, options))
    },
    work(name, handler, options = {}) {
      const worker = new TaskWorker(engine, name, handler, options)
      return { stop: () => worker.stop() }
    },
    get state() { return engine.dialer.state },
    close: () => engine.close(),
  }
  return withAnyName(client, mount => withAnyName({}, name => Object.assign(
    (/** @type {unknown[]} */ ...args) => client.call(`${mount}.${name}`, args),
    { live: client.live.bind(client, `${mount}.${name}`) })))
}
