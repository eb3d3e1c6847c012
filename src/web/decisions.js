// Shows what the policy waits for, and the latest membership decisions with their reasons.
import { db, STALE } from './connection.js'
import { make } from './dom.js'

const DECISIONS_SHOWN = 8
const list = /** @type {HTMLElement} */ (document.getElementById('decisions'))
let shown = ''

/**
 * @param {{ index: number, by: string, force: boolean, why: string, done: true | string | null, changes: [string, number, number][] }} line
 *   of tidelock.members_history
 */
function itemOf({ index, by, force, why, done, changes }) {
  const what = changes.map(([op, id, other]) => op === 'replace' ? `replace ${id} by ${other}` : `${op} ${id}`).join(', ')
  const failed = typeof done === 'string'
  return make('li', { class: failed && 'refused' },
    make('b', {}, what), ' ', make('small', {}, `${by}${force ? ' (forced)' : ''}, entry ${index}`), ' ',
    failed ? `✕ not done: ${done}` : done ? '✓ done' : 'under way', make('div', {}, why))
}

/** @param {{ waiting?: { why: string } } | undefined} membership of tidelock.members, if the node answered */
export async function showDecisions(membership) {
  const history = membership && await db.call('tidelock.members_history', [], STALE).catch(() => undefined)
  if (!membership || !history) return // the headline says that the node does not answer
  /** @type {HTMLElement[]} */
  const items = history.slice(-DECISIONS_SHOWN).reverse().map(itemOf)
  if (membership.waiting) items.unshift(make('li', {}, make('b', {}, 'The policy waits'), make('div', {}, membership.waiting.why)))
  if (items.length === 0) items.push(make('li', {}, 'none'))
  const text = items.map(item => item.textContent).join('\n')
  if (text !== shown) list.replaceChildren(...items)
  shown = text
}
