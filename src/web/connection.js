// The page's client. It stays with the node, or the proxy, that served the page. In the frame of dev's page, it follows the chosen node.
import { connect } from './client.js'
import { storedToken } from './token.js'

/** @type {Set<() => void>} */
const listeners = new Set()

/** @type {Map<string, import('./client.js').Client>} A client stays open, so that its streams and its session continue. */
const clients = new Map()

/**
 * Returns the client that shows this token to the chosen node.
 * @param {string | undefined} token
 */
export function clientWith(token) {
  const address = frameElement?.getAttribute('data-node') ?? frameElement?.getAttribute('data-nodes')?.split(',')[0]
    ?? new URL('.', location.href).href
  const key = `${address} ${token}`
  if (!clients.has(key))
    clients.set(key, connect(address, { ...token && { token }, discover: false, onState: () => listeners.forEach(listener => listener()) }))
  return /** @type {import('./client.js').Client} */ (clients.get(key))
}

/** The service that was named first on dev's command line. A node's own page has none. */
export const firstMount = frameElement?.getAttribute('data-mount')

/** Orders services by name, after that first one. @type {(a: string, b: string) => number} */
export const byMount = (a, b) => Number(b === firstMount) - Number(a === firstMount) || a.localeCompare(b)

export let db = clientWith(storedToken())

// The window gets the event `clientchange` when another node or another caller (act_as.js) is chosen.
function followNode() {
  db = clientWith(storedToken())
  dispatchEvent(new Event('clientchange'))
}

if (frameElement) new MutationObserver(followNode).observe(frameElement, { attributeFilter: ['data-node'] })

/** @type {import('./client.js').CallOptions} The page shows this node's own state, so it also works without a leader. */
export const STALE = { read: 'stale', timeout: 3000 }

/**
 * Shows on a button that a stream is open, and whether the node is there.
 * @param {HTMLElement} button
 * @param {() => void} stop ends the stream
 * @param {import('./client.js').Client} client the one that has the stream
 * @returns {() => void} ends the stream and resets the button
 */
export function showFollowed(button, stop, client = db) {
  const show = () => { button.textContent = client.state === 'connected' ? 'Stop' : 'Stop (no connection)' }
  button.setAttribute('aria-pressed', 'true')
  listeners.add(show)
  show()
  return () => {
    stop()
    listeners.delete(show)
    button.setAttribute('aria-pressed', 'false')
    button.textContent = 'Follow'
  }
}
