// The dialog for one row: its current value, and its history as `tidelock why` finds it.
import { reviver } from './client.js'
import { db } from './connection.js'
import { make, setText } from './dom.js'
import { partsOf, textOf } from './parts.js'
import { jsonOf, lineOf, readRows, shorten } from './rows.js'
import { makeTree } from './tree.js'

/** @typedef {import('./rows.js').Row} Row */
/** @typedef {{ cause: string, name?: string, args?: unknown[], lines: string[], code?: string, before: unknown, after: unknown }} Write */
/** @typedef {{ index: number, time: number, user?: string, writes: Write[] }} Entry */

const WRITES_MAX = 20 // of one entry
const SEARCH = { timeout: 60000 }

/** @type {(id: string) => any} */
const $ = id => document.getElementById(`row-${id}`)

/** @type {{ mount: string, map: string, key: unknown, before?: number } | undefined} `before`: where the next search continues */
let open
let tree = makeTree()
/** @type {string[]} */
let declared = []

/** @type {(value: unknown) => string} */
const describeValue = value => value === null ? 'no row' : shorten(textOf(partsOf(value, declared)))

/** @param {Row | undefined} row */
function showValue(row) {
  tree.show(row ? partsOf(row.packed ?? row.value, declared) : [{ text: 'This row no longer exists.' }])
  setText($('facts'), [row?.expires && `Expires ${new Date(row.expires).toLocaleString()}.`,
    row?.older && 'Stored by an older version; upgrade_row has not converted it.',
    row?.packed && 'Nested too deeply for JSON, and shown as MessagePack.'].filter(Boolean).join(' '))
}

/** @param {Write} write */
function describeWrite({ cause, name, args, lines, code, before, after }) {
  const words = [cause !== 'command' && cause.replaceAll('_', ' '), name, Array.isArray(args) && lineOf(args)]
  const facts = { Cause: words.filter(Boolean).join(' '), Line: lines[0] && `${lines[0]}  ${code?.trim().slice(0, 200) ?? ''}`,
    Before: describeValue(before), After: describeValue(after) }
  return make('dl', {}, ...Object.entries(facts).flatMap(([term, text]) =>
    text ? [make('dt', {}, term), make('dd', {}, make('code', {}, text))] : []))
}

/** @param {Entry} entry */
function describeEntry({ index, time, user, writes }) {
  return make('li', {}, make('b', {}, `Entry ${index.toLocaleString('en')}`), ' ',
    make('small', {}, new Date(time).toLocaleString(), user ? `, by ${user}` : ''), ...writes.slice(-WRITES_MAX).reverse().map(describeWrite),
    writes.length > WRITES_MAX ? make('small', {}, `and ${writes.length - WRITES_MAX} earlier writes`) : undefined)
}

/**
 * Adds the entries of a search to the list, and returns a sentence about its end.
 * @param {NonNullable<typeof open>} row
 * @param {string} output of `tidelock why --json`; a search that reached a limit lacks the last line
 */
function showSearch(row, output) {
  const lines = output.split('\n').filter(line => line.startsWith('{')).map(line => JSON.parse(line, reviver))
  const entries = lines.filter(line => line.writes)
  const { searched, error } = lines.at(-1) ?? {}
  $('history').append(...entries.map(describeEntry))
  row.before = searched ? (searched.more ? searched.first : undefined) : entries.at(-1)?.index
  if (error) return `The search failed: ${error.message}`
  if (!searched) return 'The search reached its limit of time, memory or size. Run tidelock why in a shell for the rest.'
  return `${$('history').children.length > 0 ? 'These are all changes' : 'No changes'} since entry ${searched.first.toLocaleString('en')}`
    + (searched.more || searched.first <= 1 ? '.' : ', where this node’s archive begins.')
}

/** @param {boolean} older true to continue the last search */
async function searchHistory(older) {
  const row = open
  if (!row) return
  $('why').disabled = $('older').disabled = true
  setText($('note'), 'Replaying the log …')
  const args = [row.mount, row.map, row.key, ...older ? [row.before] : []]
  const answer = await db.request('tidelock.why', args, SEARCH).catch(refusal => refusal)
  if (row !== open) return
  if (!older && !answer.code) $('history').replaceChildren()
  setText($('note'), answer.code ? `${answer.code}: ${answer.message}` : showSearch(row, answer.value))
  if (!answer.code) setText($('why'), 'Search again')
  $('why').disabled = $('older').disabled = false
  $('older').hidden = row.before === undefined
}

/**
 * @param {import('./rows.js').MapName} name
 * @param {unknown} key
 * @param {string[]} [order] of the fields in the map's schema
 */
export function openRow({ mount, map }, key, order = []) {
  declared = order
  open = { mount, map, key }
  setText($('title'), `${mount}.${map}`)
  setText($('key'), jsonOf(key))
  tree = makeTree()
  $('value').replaceChildren(tree.element)
  setText($('why'), 'Show history')
  for (const id of ['facts', 'history', 'note']) $(id).replaceChildren()
  $('why').disabled = false
  $('older').hidden = true
  $('dialog').showModal()
  refreshRow()
}

/** Reads the open row again. */
export async function refreshRow() {
  const row = open
  if (!row || !$('dialog').open) return
  const page = await readRows(row, { key: row.key }).catch(refusal => refusal)
  if (row !== open) return
  if (page.code) setText($('facts'), `${page.code}: ${page.message}`)
  else showValue(page.rows[0])
}

$('why').addEventListener('click', () => searchHistory(false))
$('older').addEventListener('click', () => searchHistory(true))
