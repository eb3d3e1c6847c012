// A page of rows as a table, with a column for each field. Rows and cells keep their elements, so that focus and selection survive
// an update.
import { decimalsOf, kindOf, showCell } from './cell.js'
import { make, setChildren } from './dom.js'
import { fieldName, partsOf, tableOf, textOf } from './parts.js'
import { openRow } from './row.js'
import { highlight, jsonOf, shorten } from './rows.js'

/** @typedef {import('./parts.js').Part} Part */
/** @typedef {import('./rows.js').Row} Row */
/** @typedef {import('./rows.js').MapName} MapName */
/** @typedef {{ element: HTMLElement, cells: Map<string, HTMLElement>, text?: string }} Line */

const FIELDS_MAX = 50 // columns; other fields share the column VALUE
const KEY = '(key)', BY = '(index)', VALUE = '(value)', NOTES = '(notes)' // no field has such a name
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
  cells.set(KEY, jsonOf(row.key))
  cells.set(BY, row.by === undefined ? '' : jsonOf(row.by))
  return cells.set(NOTES, [row.expires && 'expires', row.older && 'older version', row.packed && 'MessagePack'].filter(Boolean).join(', '))
}

/** @returns {Line} */
function makeLine() {
  const key = make('th', { scope: 'row' }, make('button', { type: 'button' }, make('code')))
  return { element: make('tr'), cells: new Map([[KEY, key]]) }
}

/**
 * @param {string} name
 * @param {Map<string | undefined, string>[]} texts of all rows
 */
function describeColumn(name, texts) {
  const literals = texts.map(cells => cells.get(name) ?? '').filter(Boolean)
  const isNumeric = literals.length > 0 && literals.every(literal => kindOf(literal) === 'number')
  return { name, isNumeric, isEmpty: literals.length === 0, decimals: Math.max(0, ...literals.map(decimalsOf)) }
}

/**
 * @param {MapName} map
 * @param {Row[]} rows
 * @param {string[]} declared the fields of the map's schema in their order, which appear even without rows
 * @param {boolean} live whether to highlight new rows and cells
 */
export function showTable(map, rows, declared, live) {
  const values = rows.map(row => partsOf(row.packed ?? row.value))
  // Variables have no fields in common.
  const entries = map.map === 'vars' ? [] : values.flatMap(([root]) => root.parts ?? [])
  const found = new Set(entries.flatMap(({ name, isField }) => name && isField ? [name] : []))
  const fields = new Set([...new Set([...declared.map(fieldName), ...[...found].sort(byName)])].slice(0, FIELDS_MAX))
  const texts = rows.map((row, i) => cellsOf(row, values[i], fields))
  const columns = [KEY, BY, NOTES, VALUE, ...fields].map(name => describeColumn(name, texts))
    .filter(({ name, isEmpty }) => name === KEY || fields.has(name) || !isEmpty)
  header.replaceChildren(...columns.map(({ name, isNumeric }) =>
    make('th', { scope: 'col', class: isNumeric && 'numeric' }, make('code', {}, shorten(name)))))
  lines = new Map(rows.map((row, i) => {
    const id = JSON.stringify([map.mount, map.map, row.by, row.key]), text = textOf(values[i])
    const line = lines.get(id) ?? makeLine()
    line.element.onclick = () => getSelection()?.isCollapsed ? openRow(map, row.key, declared) : undefined
    line.cells = new Map(columns.map(({ name, isNumeric, decimals }) => {
      const cell = line.cells.get(name) ?? make('td', {}, make('code'))
      const literal = texts[i].get(name) ?? ''
      if (live && literal && !line.cells.has(name)) highlight(cell)
      cell.classList.toggle('numeric', isNumeric)
      cell.classList.toggle('field', fields.has(name) && !row.packed) // MessagePack hides which fields the row has
      showCell(cell, literal, decimals)
      return [name, cell]
    }))
    // The cell that has changed may be out of view.
    if (live && line.text !== text) highlight(/** @type {HTMLElement} */ (line.cells.get(KEY)))
    line.text = text
    setChildren(line.element, [...line.cells.values()])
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
