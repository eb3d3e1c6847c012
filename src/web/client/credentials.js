// Tokens, logins and guests.
import { host } from './common.js'
/** @import { Connection } from './connection.js' */
/** @import { Options, Token } from '../client.js' */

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
export class Credentials {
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
