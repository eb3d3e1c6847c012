// A page of rows as a table, with a column for each field. Rows and cells keep their elements, so that focus and selection survive
// an update.
import { make, setChildren } from './dom.js'
import { fieldName, partsOf, tableOf, textOf } from './parts.js'
import { openRow } from './row.js'
import { dateOf, highlight, lineOf, shorten, showText } from './rows.js'

/** @typedef {import('./parts.js').Part} Part */
/** @typedef {import('./rows.js').Row} Row */
/** @typedef {import('./rows.js').MapName} MapName */
/** @typedef {{ element: HTMLElement, key: HTMLElement, cells: Map<string, HTMLElement>, text?: string }} Line */

const FIELDS_MAX = 50 // columns; other fields share the column VALUE
const BY = '(index)', VALUE = '(value)', NOTES = '(notes)' // no field has such a name
const byName = new Intl.Collator('en', { numeric: true }).compare

const header = /** @type {HTMLElement} */ (document.getElementById('data-columns'))
const body = /** @type {HTMLElement} */ (document.getElementById('data-rows'))

/** @type {Map<string, Line>} */
let lines = new Map()

/**
 * Returns the texts of a row by their columns. VALUE gets what no field's column shows, such as the class of an object.
 * @param {Row} row
 * @param {Part[]} parts
 * @param {Set<string | undefined>} fields
 */
function cellsOf(row, parts, fields) {
  const { head = '', parts: entries = [] } = parts[0]
  const cells = new Map(entries.filter(entry => fields.has(entry.name)).map(entry => [entry.name, entry.text]))
  const rest = entries.filter(entry => !fields.has(entry.name))
  if (cells.size === 0) cells.set(VALUE, textOf(parts))
  else cells.set(VALUE, rest.length > 0 ? tableOf(head, rest).text : head.trim())
  cells.set(BY, row.by === undefined ? '' : lineOf(row.by))
  return cells.set(NOTES, [row.expires && 'expires', row.older && 'older version', row.packed && 'MessagePack'].filter(Boolean).join(', '))
}

/** @type {(map: MapName, row: Row) => Line} */
function makeLine(map, row) {
  const element = make('tr', { click: () => getSelection()?.isCollapsed && openRow(map, row.key) })
  const text = lineOf(row.key)
  const key = make('th', { scope: 'row' }, make('button', { type: 'button' }, make('code', { 'data-date': dateOf(text) }, text)))
  return { element, key, cells: new Map() }
}

/**
 * @param {MapName} map
 * @param {Row[]} rows
 * @param {string[]} declared the fields of the map's schema, which appear even without rows
 * @param {boolean} live whether to highlight new rows and cells
 */
export function showTable(map, rows, declared, live) {
  const values = rows.map(row => partsOf(row.packed ?? row.value))
  // Variables have no fields in common.
  const entries = map.map === 'vars' ? [] : values.flatMap(([root]) => root.parts ?? [])
  const found = new Set(entries.flatMap(({ name, isField }) => name && isField ? [name] : []))
  const fields = new Set([...new Set([...declared.map(fieldName), ...[...found].sort(byName)])].slice(0, FIELDS_MAX))
  const texts = rows.map((row, i) => cellsOf(row, values[i], fields))
  const columns = [BY, NOTES, VALUE, ...fields].filter(name => fields.has(name) || texts.some(cells => cells.get(name)))
  header.replaceChildren(...['(key)', ...columns].map(name => make('th', { scope: 'col' }, make('code', {}, shorten(name)))))
  lines = new Map(rows.map((row, i) => {
    const id = JSON.stringify([map.mount, map.map, row.by, row.key]), text = textOf(values[i])
    const line = lines.get(id) ?? makeLine(map, row)
    line.cells = new Map(columns.map(name => {
      const cell = line.cells.get(name) ?? make('td', {}, make('code')), cellText = texts[i].get(name) ?? ''
      if (live && cellText && !line.cells.has(name)) highlight(cell)
      showText(/** @type {HTMLElement} */ (cell.firstChild), cellText, cell)
      return [name, cell]
    }))
    // The cell that has changed may be out of view.
    if (live && line.text !== text) highlight(line.key)
    line.text = text
    setChildren(line.element, [line.key, ...line.cells.values()])
    return [id, line]
  }))
  setChildren(body, Array.from(lines.values(), line => line.element))
}

body.addEventListener('keydown', event => {
  const row = /** @type {HTMLElement} */ (event.target).closest('tr')
  const target = { ArrowUp: row?.previousElementSibling, ArrowDown: row?.nextElementSibling }[event.key]
  if (!target) return
  event.preventDefault()
  target.querySelector('button')?.focus()
})
