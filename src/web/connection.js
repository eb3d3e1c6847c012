// The page's client. It stays with the node, or the proxy, that served the page. In the frame of dev's page, it follows the chosen node.
import { connect } from './client.js'
import { storedToken } from './token.js'

/** @type {Set<() => void>} */
const listeners = new Set()

/** @type {Map<string, import('./client.js').Client>} A client stays open, so that its streams continue. */
const clients = new Map()

function chosenClient() {
  const address = frameElement?.getAttribute('data-node') ?? frameElement?.getAttribute('data-nodes')?.split(',')[0]
    ?? new URL('.', location.href).href
  const token = storedToken()
  if (!clients.has(address))
    clients.set(address, connect(address, { ...token && { token }, discover: false, onState: () => listeners.forEach(listener => listener()) }))
  return /** @type {import('./client.js').Client} */ (clients.get(address))
}

export let db = chosenClient()
if (frameElement) new MutationObserver(() => { db = chosenClient() }).observe(frameElement, { attributes: true })

/** @type {import('./client.js').CallOptions} The page shows this node's own state, so it also works without a leader. */
export const STALE = { read: 'stale', timeout: 3000 }

/**
 * Shows on a button that a stream is open, and whether the node is there.
 * @param {HTMLElement} button
 * @param {() => void} stop ends the stream
 * @returns {() => void} ends the stream and resets the button
 */
export function showFollowed(button, stop) {
  const client = db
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
