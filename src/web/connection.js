// The page's client. It stays with the node, or the proxy, that served the page.
import { connect } from './client.js'
import { storedToken } from './token.js'

/** @type {Set<() => void>} */
const listeners = new Set()

export const db = connect(new URL('.', location.href).href, {
  token: storedToken(),
  discover: false,
  onState: () => listeners.forEach(listener => listener()),
})

/** @type {import('./client.js').CallOptions} The page shows this node's own state, so it also works without a leader. */
export const STALE = { read: 'stale', timeout: 3000 }

/**
 * Shows on a button that a stream is open, and whether the node is there.
 * @param {HTMLElement} button
 * @param {() => void} stop ends the stream
 * @returns {() => void} ends the stream and resets the button
 */
export function showFollowed(button, stop) {
  const show = () => { button.textContent = db.state === 'connected' ? 'Stop' : 'Stop (no connection)' }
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
