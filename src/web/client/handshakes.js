// Keeps the sockets whose handshake took too long. A WebSocket does not tell whether it still waits for the name server, and a new socket
// would begin the lookup again. So the next attempt at the same address continues with the old socket. The same goes for the
// handshakes that find out whether a discovered address is within reach.
import { host, now } from './common.js'
import { discard } from './connection.js'
/** @import { Connection } from './connection.js' */

const HANDSHAKE_MS = 10_000 // after this, a new socket is better, because TCP repeats a lost SYN less and less often
const CONNECTING = 0, OPEN = 1

/** @param {string} url */
export const needsLookup = url => !/^(\[.*|[\d.]+)$/.test(new URL(url).hostname)

export class Handshakes {
  /** @type {Map<string, { socket: any, dialedAt: number }>} by address */
  kept = new Map()

  /** @param {Connection} connection about to be closed; it loses its socket if that may be waiting for a lookup */
  keep(connection) {
    const { socket, url, dialedAt } = connection
    if (host.location) return // Firefox would hold up the handshakes with all other ports of that machine
    if (!needsLookup(url) || socket.readyState !== CONNECTING) return
    socket.onopen = null
    connection.socket = undefined
    this.kept.set(url, { socket, dialedAt })
  }

  /** @type {(url: string, open: () => any, onOpen: () => void) => void} begins a handshake, unless one is kept */
  begin(url, open, onOpen) {
    try {
      const handshake = this.take(url) ?? { socket: open(), dialedAt: now() }
      handshake.socket.onerror = () => {}
      handshake.socket.onopen = onOpen
      this.kept.set(url, handshake)
    } catch {
      // A page may be forbidden to use the address, which is then out of reach.
    }
  }

  /** @param {string} url */
  take(url) {
    const old = this.kept.get(url)
    this.kept.delete(url)
    if (!old) return undefined
    const { readyState } = old.socket
    if (readyState === OPEN || readyState === CONNECTING && now() - old.dialedAt < HANDSHAKE_MS) return old
    discard(old.socket)
    return undefined
  }

  clear() {
    for (const { socket } of this.kept.values()) discard(socket)
    this.kept.clear()
  }
}
