// Shows the last requests of this node's clients that were refused, have no known outcome, or took long.
import { db, STALE } from './connection.js'
import { make } from './dom.js'

const WORDS = { ok: '✓ slow', refused: '✕', unknown: '? unknown' }
const list = document.getElementById('notable')
let shown

function itemOf({ at, command, result, took_us, code, message }) {
  const took = took_us < 10000 ? (took_us / 1000).toFixed(1) : Math.round(took_us / 1000)
  return make('li', { class: result },
    make('small', {}, `${new Date(at).toLocaleTimeString()} `), WORDS[result], ' ', make('b', {}, command), ' ',
    make('small', {}, `${took} ms`),
    ...(code ? [make('div', {}, `${code}: ${message}`)] : []))
}

// Returns the requests; or why this page's token may not see those of all services.
async function ask() {
  try {
    return await db.call('tidelock.notable', [], STALE)
  } catch (refusal) {
    if (refusal.code !== 'DENIED') throw refusal
    return refusal.message
  }
}

export async function showNotable() {
  const value = await ask()
  const text = JSON.stringify(value)
  if (text === shown) return
  shown = text
  const items = typeof value === 'string' ? [make('li', {}, value)] : value.map(itemOf)
  list.replaceChildren(...(items.length > 0 ? items : [make('li', {}, 'none')]))
}
