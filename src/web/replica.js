// Folds a node's answers to a pin into named cells, and remembers when each of them changed.

const SHORT_MAX = 40 // characters of an answer that needs no panel
const REMOVED_MAX = 200 // cells that are remembered after their removal
export const EMPTY = '(empty)'

/** @typedef {import('./scene.js').Line} Line */
/** @typedef {{ text?: string, json?: string, base?: Cell, at: number, round?: number }} Cell a removed one has no text */

/** @param {unknown} value */
const isTable = value => typeof value === 'object' && value !== null

/** @param {any} value @returns {string} */
function inline(value) {
  if (typeof value === 'string' && /^(-?\d+(\.\d+)?|true|false|nil)$/.test(value)) return `"${value}"`
  if (!isTable(value)) return String(value ?? 'nil')
  const items = Object.entries(value).map(([key, item]) => {
    const text = isTable(item) ? `{ ${inline(item)} }` : inline(item)
    return Array.isArray(value) ? text : `${key}: ${text}`
  })
  return items.length > 0 ? items.join(', ') : EMPTY
}

/** Splits a value into fields at any depth, items of lists, and lines. @param {any} value @returns {[string, unknown][]} */
function rowsOf(value, path = '') {
  if (typeof value === 'string' && value.includes('\n')) return rowsOf(value.replace(/\n$/, '').split('\n'), path)
  if (!isTable(value) || Object.keys(value).length === 0) return [[path, value]]
  if (Array.isArray(value)) return value.map((item, i) => [`${path}[${i + 1}]`, item])
  return Object.entries(value).flatMap(([key, item]) => {
    const name = /^$|[.["]/.test(key) ? JSON.stringify(key) : key // so that no two rows have one name
    return rowsOf(item, path ? `${path}.${name}` : name)
  })
}

/** @param {Line} shown */
export function needsPanel({ value = null, error }) {
  if (error) return String(error).startsWith('TOO_LARGE')
  const text = typeof value === 'string' ? value : JSON.stringify(value)
  return [...text].length > SHORT_MAX || text.includes('\n')
}

/**
 * Returns the cells of a new answer. The first answer is no change, and an error says nothing about the data.
 * A change counts from `base`, the cell before this round, so a node that replays its log changes nothing.
 * @param {Map<string, Cell> | undefined} before @param {Line} shown @param {number} round
 */
export function cellsOf(before, { value = null, error, at }, round) {
  /** @type {Map<string, Cell>} */ const cells = new Map()
  if (error) return before ?? cells
  const put = (/** @type {string} */ name, /** @type {string=} */ text, /** @type {string=} */ json) => {
    const old = before?.get(name) ?? { at }, base = old.round === round ? old.base : old
    const same = [old, base].find(cell => cell?.json === json)
    cells.set(name, same ?? { text, json, at, round: before && round, base: { text: base?.text, json: base?.json, at } })
  }
  for (const [name, item] of rowsOf(value)) put(name, inline(item), JSON.stringify(item))
  const missing = [...before?.keys() ?? []].filter(name => !cells.has(name))
  for (const name of missing.slice(0, REMOVED_MAX)) put(name, undefined, undefined)
  return cells
}
