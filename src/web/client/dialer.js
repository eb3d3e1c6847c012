// Finds a healthy node, and keeps a connection to it.
import { backoff, failure, host, messageOf, notify, now } from './common.js'
import { ClusterChoice, clusterOf } from './cluster.js'
import { Connection, discard } from './connection.js'
import { Credentials, identityOf } from './credentials.js'
import { Handshakes } from './handshakes.js'
import { nextAddress, noteSilence, silences } from './silence.js'
import { Sockets } from './sockets.js'
/** @import { TidelockError } from './common.js' */
/** @import { Engine } from './engine.js' */
/** @import { Options, State } from '../client.js' */

export const PATIENCE_MS = 1500 // for a sign of life; it doubles while all nodes are too slow
const TRANSFER_MS = 120_000 // for a large message, while the node is alive
const OUTAGE_MS = 5000 // without a connection, after which workers say so
const SETTLED_MS = 1000 // a connection of this age is not a failed attempt

/** @type {(address: string, tls: boolean) => string} */
function socketUrl(address, tls) {
  const url = new URL(address.includes('://') ? address.replace(/^http/i, 'ws') : `${tls ? 'wss' : 'ws'}://${address}`)
  if (!/^wss?:$/.test(url.protocol)) throw new TypeError(`${address} is not an address: use HOST:PORT or an http or https URL`)
  return `${url.origin}${url.pathname.replace(/\/?$/, '/')}v1/socket`
}

// Keeps one connection open, and replaces it when its node dies, hangs or cannot serve.
export class Dialer {
  /** @type {Connection | undefined} */
  connection
  /** @type {State} */
  state = 'connecting'
  error = failure('NO_LEADER', 'no node has answered') // why the last connection ended
  failures = 0 // connections since the last settled one
  timeouts = 0 // those that ended in silence
  denials = 0 // those that refused the token
  downSince = now() // the last moment with a connection
  /** @type {Set<string>} the addresses of this round of attempts */
  tried = new Set()
  handshakes = new Handshakes()
  /** @type {any} */
  timer
  /** @type {Set<string>} the discovered addresses that are worth waiting for. The others must first accept a handshake. */
  reachable = new Set()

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
    this.seeds = this.urls = [...new Set(addresses.map(address => socketUrl(address, this.tls)))]
    if ((options.ca || host.process?.env?.TIDELOCK_TLS_CA) && this.seeds.some(url => url.startsWith('ws:')))
      throw new TypeError('an address is not encrypted, but ca or TIDELOCK_TLS_CA asks for TLS: write https://')
    this.cluster = new ClusterChoice(this)
    this.discover = options.discover !== false && this.seeds.every(url => url === socketUrl(new URL(url).origin, this.tls))
    this.url = ''
    this.credentials = new Credentials(options, [...this.seeds].sort()[0])
    if (this.credentials.source || options.guest) this.protectCredential()
    this.sockets = new Sockets(engine)
    this.dial()
  }

  /** @param {string} url True if a credential would cross a network in clear text on its way there, and its owner has not allowed that. */
  exposes(url) {
    const { protocol, hostname, origin } = new URL(url.replace(/^ws/, 'http'))
    const isLocal = /^(localhost|127(\.\d+){3}|\[::1\])$/.test(hostname)
    return protocol === 'http:' && !isLocal && origin !== host.location?.origin && !this.options.insecure
  }

  // Precedes the use of a credential: refuses a given address that would expose it, and forgets such discovered ones.
  protectCredential() {
    const exposed = this.seeds.find(url => this.exposes(url))
    if (exposed) throw failure('DENIED', `the token would go to ${new URL(exposed).host} without TLS: use https:// or the option ca, `
      + 'or set insecure if you trust the network')
    this.urls = this.urls.filter(url => !this.exposes(url))
  }

  async dial() {
    clearTimeout(this.timer)
    this.timer = undefined
    await this.sockets.loaded
    const problem = await this.credentials.load().catch(error => failure('DENIED', `cannot get a token: ${messageOf(error)}`))
    if (this.state === 'closed') return
    if (problem) return this.redial(problem)
    if (!this.sockets.Socket) return this.engine.close(failure('BAD_REQUEST', 'this client needs the package ws here: run npm install ws'))
    const candidates = this.urls.filter(url => this.seeds.includes(url) || this.reachable.has(url))
    const url = this.url = nextAddress(candidates, this.url, this.tried)
    if (this.cluster.id) this.cluster.answers.delete(url) // before that, a node that dies must not end a tie
    try {
      this.connection = this.open(url, error => this.redial(error), one => this.greet(one).catch(error => this.refused(one, error)))
    } catch (error) {
      this.redial(failure('NO_LEADER', `${url}: ${/** @type {Error} */ (error).message}`))
    }
    for (const other of this.urls) if (!candidates.includes(other) && this.state !== /** @type {State} */ ('closed')) this.scout(other)
  }

  /** @param {string} url Begins a handshake beside the current attempt. A given address yields to it only once, in case it is a stranger's. */
  scout(url) {
    this.handshakes.begin(url, () => this.sockets.open(url), () => {
      const { connection } = this
      this.reachable.add(url)
      if (connection && !connection.socket.readyState && this.seeds.includes(connection.url)) connection.close('a member has answered first')
    })
  }

  /** @param {string[]} members their URLs */
  learn(members) {
    if (this.credentials.source || this.options.guest) members = members.filter(url => !this.exposes(url))
    this.urls = [...new Set([...this.seeds, ...members])]
    const isDirect = members.some(url => this.seeds.includes(url)) // otherwise a balancer or a tunnel may be the only way to them
    // Firefox makes one handshake at a time with each machine, so a silent member would hold up the others there.
    const mustTakeTurns = host.location && new Set(members.map(url => new URL(url).hostname)).size < members.length
    if (isDirect || mustTakeTurns) this.reachable = new Set(members)
    if (isDirect) for (const url of members) this.sockets.prepare(url)
  }

  /** @type {(url: string, onClose: (error: TidelockError) => void, onOpen: (connection: Connection) => Promise<void>) => Connection} */
  open(url, onClose, onOpen) {
    const old = this.handshakes.take(url)
    const connection = new Connection(old?.socket ?? this.sockets.open(url), url, onClose)
    const begin = () => connection.closed || onOpen(connection).catch(error => connection.close(error.message))
    if (old) connection.dialedAt = old.dialedAt
    if (old?.socket.readyState) queueMicrotask(begin)
    else connection.socket.onopen = begin
    return connection
  }

  /** @param {TidelockError} error */
  redial(error) {
    this.connection = undefined
    if (this.state === 'closed') return
    const refusal = this.cluster.refusal()
    this.error = error = refusal ?? error
    // Every address gets an attempt before the pause grows.
    this.timer = setTimeout(() => this.dial(), backoff(Math.floor(this.failures++ / this.urls.length)))
    this.engine.disconnected()
    this.report('connecting', error)
    if (refusal && this.cluster.isRefused()) this.engine.failAll(refusal)
    if (this.failures < 3 * this.urls.length) return
    // This is no ordinary failover. A client that has never connected, or a worker without calls, would otherwise say nothing.
    if (this.failures === 3 * this.urls.length) notify(this.options.onState, this.state, error)
    for (const worker of this.engine.workers) worker.warn(error)
  }

  /** @param {Connection} connection */
  async greet(connection) {
    if (this.cluster.isPinned) await this.cluster.admit(connection, await clusterOf(connection))
    if (connection.closed) return
    const identity = await this.credentials.present(connection)
    const [pong, services] = await Promise.all([connection.ask('tidelock.ping'),
      connection.ask('tidelock.commands', [], { read: 'stale', timeout_ms: 1000 }).catch(() => ({}))]) // a starting node may not answer
    if (!connection.closed) await this.cluster.admit(connection, pong.cluster, pong.dev_logins)
    if (connection.closed) return
    this.engine.actAs(identity)
    this.denials = 0
    connection.services = services
    connection.ready = true
    connection.onError = error => {
      if (!this.credentials.hasExpired(error, connection)) return false
      this.credentials.loaded = false
      connection.close(error.message)
      return true
    }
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
    this.engine.setUser(undefined)
    if (this.denials === limit && this.state !== 'closed') notify(this.options.onState, this.state, error)
  }

  /**
   * @param {Connection} connection
   * @param {{ leader: number, addresses: string[], current: boolean, down_for: string }} pong
   */
  examine(connection, { leader, addresses, current, down_for: downFor }) {
    connection.silence = undefined
    silences.delete(connection.url)
    connection.current = current
    connection.healthy = current && Boolean(leader)
    if (connection.healthy) this.tried = new Set([connection.url])
    if (connection.healthy) this.handshakes.clear()
    if (connection.healthy) this.reachable.clear()
    if (connection.healthy) for (const worker of this.engine.workers) worker.inOutage = false
    if (this.discover && addresses.length > 0) this.learn(addresses.map(one => socketUrl(one, this.tls)))
    if (connection.healthy && now() - connection.openedAt >= SETTLED_MS) this.failures = 0
    if (connection.healthy && now() - connection.pingedAt < PATIENCE_MS / 2) this.timeouts = 0 // a slow link still needs the patience
    // A node whose disk hangs is current, because it forwards requests. Another node is better, if there is one.
    const seeksAnother = (!current || downFor) && this.urls.length > 1
    if (seeksAnother || !connection.healthy && this.engine.needsLeader()) this.leave(leader ? 'the node is down' : 'the node has no leader')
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
    if (connection?.ready) {
      this.downSince = now()
      this.renewLogin()
    } else if (now() - this.downSince >= OUTAGE_MS) {
      for (const worker of this.engine.workers) worker.warn(this.error)
    }
    if (connection?.silence) {
      const patience = PATIENCE_MS * 2 ** Math.min(4, Math.floor(this.timeouts / this.urls.length))
      // The first tick after this process has slept comes before the messages that arrived meanwhile.
      if (now() - connection.silence.since < patience || ++connection.silence.ticks < 2) return
      if (this.probe(connection)) return
      this.timeouts++
      noteSilence(connection.url)
      // A socket that has used the name's last address may be waiting for a machine that no longer exists.
      if (this.state !== 'closed' && !this.sockets.mayUseLastAddress(connection.url)) this.handshakes.keep(connection)
      connection.close('the node does not answer')
    } else if (connection && now() - connection.pingedAt >= interval) {
      connection.pingedAt = now()
      connection.silence = { since: now(), ticks: 0 }
      const { sent } = connection
      connection.send('tidelock.ping', '[]', {}, (error, pong) => {
        connection.confirmed = sent
        if (error) connection.close(error.message)
        else if (pong.cluster === this.cluster.id) this.examine(connection, pong)
        else this.cluster.admit(connection, pong.cluster, pong.dev_logins).then(() => connection.closed || this.examine(connection, pong))
      })
    }
  }

  /**
   * If the ping may be waiting behind a large message, asks the same node on another socket. Returns false if waiting is useless.
   * @param {Connection} connection
   */
  probe(connection) {
    if (!connection.isLoaded() || connection.silence?.probed || now() - connection.pingedAt >= TRANSFER_MS) return false
    const silence = { since: now(), ticks: 0, probed: true }
    connection.silence = silence
    discard(connection.probe)
    const socket = connection.probe = this.sockets.open(connection.url)
    socket.onerror = () => {}
    socket.onopen = () => {
      silence.probed = false
      discard(socket)
    }
    return true
  }

  // A connection and its live queries outlast a renewal for the same user.
  async renewLogin() {
    if (!await this.credentials.refresh()) return
    const { connection, credentials: { token } } = this
    if (connection?.ready && identityOf(token) === this.engine.identity)
      this.credentials.authenticate(connection, token).then(() => this.engine.lives.reopenDenied(), () => {}) // it may have other roles
    else connection?.close('the login has changed')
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
