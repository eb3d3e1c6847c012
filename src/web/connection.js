// The page's client. It stays with the node, or the proxy, that served the page. In the frame of dev's page, it follows the chosen node.
// This file also knows whether the page is live, that is, whether what it shows is current.
import { connect } from './client.js'

// Unlike a cookie, this storage is not shared with other ports. The path separates the clusters behind one proxy.
export const LOGIN_KEY = `tidelock_operator ${new URL('.', location.href).pathname}`
export const login = storedLogin()

/** @returns {{ token: string, clusterId: string } | null} The id keeps the token from a cluster that later has the same address. */
function storedLogin() {
  try {
    return JSON.parse(sessionStorage.getItem(LOGIN_KEY) ?? 'null')
  } catch {
    return null // a browser that blocks cookies refuses the storage too
  }
}

const NOT_ANSWERED = 'waiting for the node'

/** @type {Set<() => void>} */
const listeners = new Set()
let doubt = ''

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
    clients.set(key, connect(address, { ...token && { ...login, token }, discover: false, onState: stateChanged }))
  return /** @type {import('./client.js').Client} */ (clients.get(key))
}

/** The service that was named first on dev's command line. A node's own page has none. */
export const firstMount = frameElement?.getAttribute('data-mount')

/** Orders services by name, after that first one. @type {(a: string, b: string) => number} */
export const byMount = (a, b) => Number(b === firstMount) - Number(a === firstMount) || a.localeCompare(b)

export let db = clientWith(login?.token)
let knownState = db.state

// The window gets the event `clientchange` when another node or another caller (act_as.js) is chosen.
function followNode() {
  const previous = db
  db = clientWith(login?.token)
  dispatchEvent(new Event('clientchange'))
  if (db !== previous) connectionChanged(NOT_ANSWERED)
}

/**
 * The window gets the event `connectionchange` when `db` has connected, has lost its connection, or is another client.
 * @param {string} reason for doubt
 */
function connectionChanged(reason) {
  knownState = db.state
  setDoubt(reason)
  dispatchEvent(new Event('connectionchange'))
}

function stateChanged() {
  if (db.state === knownState) listeners.forEach(listener => listener())
  else connectionChanged(db.state === 'connected' ? doubt : NOT_ANSWERED)
}

/**
 * Marks all data on the page as old, until main.js has read it again.
 * @param {string} reason '' if the page is live
 */
export function setDoubt(reason) {
  doubt = reason
  document.body.classList.toggle('stale', reason !== '')
  listeners.forEach(listener => listener())
}

/**
 * Tells `show` why the page is not live, or '', now and whenever that may have changed.
 * @param {(doubt: string) => void} show
 * @returns {() => void} stops that
 */
export function followDoubt(show) {
  const listener = () => show(doubt)
  listeners.add(listener)
  listener()
  return () => listeners.delete(listener)
}

if (frameElement) new MutationObserver(followNode).observe(frameElement, { attributeFilter: ['data-node'] })

/** @type {import('./client.js').CallOptions} The page shows this node's own state, so it also works without a leader. */
export const STALE = { read: 'stale', timeout: 3000 }

/**
 * Shows on a button that a stream is open, and whether the node is there.
 * @param {HTMLElement} button
 * @param {() => void} stop ends the stream
 * @param {import('./client.js').Client} client the one that has the stream
 * @param {HTMLElement} [label] says whether the stream's last result is current
 * @returns {() => void} ends the stream and resets the button
 */
export function showFollowed(button, stop, client = db, label = undefined) {
  const forget = followDoubt(() => {
    button.textContent = client.state === 'connected' ? 'Stop' : 'Stop (no connection)'
    if (label) label.textContent = client.state === 'connected' && !doubt ? '✓ live' : 'not live'
  })
  button.setAttribute('aria-pressed', 'true')
  return () => {
    stop()
    forget()
    if (label) label.textContent = 'no longer followed'
    button.setAttribute('aria-pressed', 'false')
    button.textContent = 'Follow'
  }
}
