// The data browser: the maps with their counts, the variables, and one page of rows. Each second it reads them again if the node has
// applied an entry, so its cost does not depend on the size of a map, and it needs none of the browser's few streams.
import { byMount, db, firstMount, followDoubt, STALE } from './connection.js'
import { make, setChildren, setText } from './dom.js'
import { partsOf, textOf } from './parts.js'
import { openRow, refreshRow } from './row.js'
import { lineOf, readRows, showText } from './rows.js'
import { showTable } from './table.js'
import { askForToken } from './token.js'
import { isNumber, kindOfTyped, readTyped } from './typed.js'

/** @typedef {import('./rows.js').Row} Row */
/** @typedef {{ mount: string, map: string, count: number, hash: string }} MapInfo */
/** @typedef {{ name?: string, type: string, fields?: Field[] }} Field */

const VARIABLES_MAX = 12 // above the table; the map `vars` has all
/** @type {Record<string, unknown>} */
const END_OF_KIND = { boolean: -Number.MAX_VALUE, number: '' } // the least key of the next kind

/** @type {(id: string) => any} */
const $ = id => document.getElementById(`data-${id}`)

/** @type {MapInfo | undefined} */
let chosen
/** @type {unknown[]} The `after` of each page before the current one. */
let cursors = []
/** @type {unknown} The `after` of the current page. */
let next
/** @type {Map<string, HTMLElement>} */
let variables = new Map()
/** @type {Map<string, HTMLElement>} */
let buttons = new Map()
/** @type {string | undefined} The node and entry that the section shows. */
let current
let indexesOf = '' // the map and code whose indexes are offered
/** @type {string[]} The fields of that map's schema. */
let declared = []
/** @type {{ row?: Field, index_fields?: Record<string, string[]> }} */
let schema = {}
let requests = 0 // only the answer to the latest request is shown
let denied = false
let pageRows = 10
const liveLabel = make('span')

/**
 * Returns the keys that the word of the search stands for, in their order. Without a declared type, 42 is both a number and a text.
 * @returns {unknown[]}
 */
function typedKeys() {
  const word = $('word').value, paths = schema.index_fields?.[$('by').value] ?? []
  const types = paths.map(path => path.split('.').reduce((at, name) => at?.fields?.find(one => one.name === name), schema.row))
    .map(field => ({ type: field?.type })) // an index has the elements of a list
  if (word === '') return []
  const key = readTyped(word, types), kind = kindOfTyped(key)
  if (kind === 'text' || kind === 'list') return [key]
  if (kind !== 'boolean' && !isNumber(key)) return [word]
  return (types[0]?.type ?? 'any') === 'any' ? [key, word] : [key]
}

/**
 * Reads one page, from the rows of each key in turn. It may have one extra row, because only the node can make a cursor.
 * @type {(map: MapInfo, keys: unknown[]) => ReturnType<typeof readRows>}
 */
async function search(map, keys) {
  const match = $('match').value, reverse = $('reverse').checked, options = { by: $('by').value || undefined, reverse, after: cursors.at(-1) }
  const ranges = keys.map(key => ({ [match]: key, before: END_OF_KIND[kindOfTyped(key)] }))
  const [first, second] = reverse ? ranges.toReversed() : ranges
  const page = await readRows(map, { ...options, ...first, limit: pageRows })
  if (!second || page.after !== undefined) return page
  const more = await readRows(map, { ...options, ...second, limit: Math.max(1, pageRows - page.rows.length) })
  return { ...more, rows: [...page.rows, ...more.rows] }
}

/** @param {unknown[]} keys */
function showReading(keys) {
  const readings = keys.map(key => `the ${kindOfTyped(key)} ${lineOf(key)}`).join(' and as ')
  const caveat = $('match').value === 'prefix' && isNumber(keys[0]) ? ' A number matches only itself.' : ''
  setText($('reading'), readings && `Read as ${readings}.${caveat}`)
}

/**
 * @param {MapInfo} map
 * @param {{ rows: Row[], after?: unknown }} page of the map `vars`
 */
function showVariables({ mount }, { rows, after }) {
  variables = new Map(rows.map(({ key, value, packed }) => {
    const name = lineOf(key).replace(/^"(\w+)"$/, '$1'), id = `${mount}.${name}`
    const button = variables.get(id) ?? make('button', { type: 'button', click: () => openRow({ mount, map: 'vars' }, key) }, make('code'))
    showText(button.firstChild, `${name} = ${textOf(partsOf(packed ?? value))}`, button)
    return [id, button]
  }))
  const more = after === undefined ? [] : [make('small', {}, 'The map vars has more.')]
  setChildren($('variables'), [...variables.values(), ...more])
}

/**
 * @param {string} empty what to show in place of the rows
 * @param {...(string | HTMLElement)} note
 */
function showNotes(empty, ...note) {
  setText($('empty'), empty)
  $('note').replaceChildren(...note)
  const focused = document.activeElement
  $('first').disabled = $('previous').disabled = cursors.length === 0
  $('next').disabled = next === undefined
  if (focused?.matches('#data-browser :disabled')) $('table').focus({ preventScroll: true }) // a disabled button drops the focus
}

/** @param {MapInfo} map */
async function offerIndexes(map) {
  const name = `${map.mount}.${map.map} ${map.hash}`
  if (name === indexesOf) return
  const value = await db.call('tidelock.code', [map.mount, 'interface'], STALE)
  if (map.mount !== chosen?.mount || map.map !== chosen.map) return
  /** @type {{ indexes?: string[], order?: string[] }} */
  const { indexes = [], order = [] } = value.maps[map.map] ?? {}
  declared = order
  schema = value.maps[map.map] ?? {}
  const by = $('by').value
  $('by').replaceChildren($('by').options[0], ...indexes.map(index => make('option', { value: index }, `index ${index}`)))
  $('by').value = indexes.includes(by) ? by : ''
  if ($('by').value !== by) cursors = []
  indexesOf = name
}

/** @param {boolean} live true if this is an update of the page that is already shown */
async function load(live) {
  const map = chosen, request = ++requests
  if (!map || denied) return
  try {
    await offerIndexes(map)
    if (request !== requests) return
    const keys = typedKeys()
    showReading(keys)
    const { rows, after, index } = await search(map, keys)
    const hasVariables = map.map !== 'vars' && buttons.has(`${map.mount}.vars`)
    const vars = hasVariables ? await readRows({ mount: map.mount, map: 'vars' }, { limit: VARIABLES_MAX }) : { rows: [] }
    if (request !== requests) return
    next = after
    $('denied').hidden = true
    $('browser').hidden = false
    const empty = after !== undefined ? 'The rows of this page have expired.' : map.count === 0 ? 'This map is empty.' : 'No rows match.'
    showVariables(map, vars)
    showTable(map, rows, declared, live)
    showNotes(rows.length > 0 ? '' : empty, `Page ${cursors.length + 1} · `, liveLabel, `, at entry ${index.toLocaleString('en')}`)
  } catch (/** @type {any} */ refusal) {
    if (request !== requests) return
    denied = refusal.code === 'DENIED'
    $('denied').hidden = !denied
    $('browser').hidden = denied
    if (refusal.code !== 'BAD_ARGS') current = undefined
    if (live && db.state !== 'connected') return // the rows stay, marked as old
    next = undefined
    showTable(map, [], declared, false)
    showNotes(refusal.code === 'BAD_ARGS' ? 'A key is a string, a number, a boolean, or a JSON list of up to 16 of these.'
      : `${refusal.code}: ${refusal.message}`, '')
  }
}

/** @param {unknown[]} wanted the new `cursors` */
function turnTo(wanted) {
  cursors = wanted
  next = undefined
  return load(false)
}

/** @param {MapInfo | undefined} map */
function choose(map) {
  chosen = map
  denied = false
  $('search').reset()
  for (const [name, button] of buttons) button.setAttribute('aria-pressed', `${name === `${map?.mount}.${map?.map}`}`)
  return turnTo([])
}

/**
 * Returns the map that the page opens on. An empty map is better than `vars`, because the variables are shown above every map.
 * @param {MapInfo[]} all
 */
function openingMap(all) {
  const ofFirst = all.filter(map => map.mount === firstMount)
  const candidates = ofFirst.length > 0 ? ofFirst : all
  const maps = candidates.filter(map => map.map !== 'vars')
  return maps.find(map => map.count > 0) ?? maps[0] ?? candidates[0]
}

/** @param {MapInfo[]} maps */
function showMaps(maps) {
  buttons = new Map(maps.map(map => {
    const name = `${map.mount}.${map.map}`
    const button = buttons.get(name) ?? make('button', { type: 'button', class: 'chip', 'aria-pressed': 'false' }, name, ' ', make('small'))
    button.onclick = () => choose(map)
    setText(button.lastChild, map.count.toLocaleString('en'))
    return [name, button]
  }))
  setChildren($('maps'), [...buttons.values()])
  $('section').hidden = maps.length === 0
  const same = maps.find(map => map.mount === chosen?.mount && map.map === chosen.map)
  if (!same) return choose(openingMap(maps))
  chosen = same
  return load(true)
}

/**
 * Call it once a second.
 * @param {{ id: number, applied: number }} status
 */
export async function showData({ id, applied }) {
  if (current === `${id} ${applied}`) return
  /** @type {{ mount: string, hash: string, rows?: Record<string, number> }[]} */
  const code = await db.call('tidelock.code', [], STALE)
  current = `${id} ${applied}`
  await showMaps(code.flatMap(({ mount, hash, rows }) => Object.entries(rows ?? {}).map(([map, count]) => ({ mount, map, count, hash })))
    .sort((a, b) => byMount(a.mount, b.mount)))
  await refreshRow()
}

/** @param {number} count */
export function setPageRows(count) {
  if (count === pageRows) return
  pageRows = count
  load(false)
}

followDoubt(doubt => setText(liveLabel, doubt ? `not live: ${doubt}` : 'live'))
$('search').addEventListener('input', () => turnTo([]))
$('search').addEventListener('submit', (/** @type {Event} */ event) => event.preventDefault())
$('first').addEventListener('click', () => turnTo([]))
$('previous').addEventListener('click', () => turnTo(cursors.slice(0, -1)))
$('next').addEventListener('click', () => next !== undefined && turnTo([...cursors, next]))
$('token').addEventListener('click', () => askForToken({ message: 'Enter a token with the role browse or admin.' }))
