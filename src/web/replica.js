// Folds a node's answers to a pin into named cells, and remembers when each of them changed.

const SHORT_MAX = 40 // characters of an answer that needs no panel
const REMOVED_MAX = 200 // cells that are remembered after their removal
export const EMPTY = '(empty)'

/** @typedef {import('./scene.js').Line} Line */
/** @typedef {{ name: string, text: string, json: string }} Row */
/**
 * @typedef {object} Cell a removed one has no text
 * @property {string} [text]
 * @property {string} [json]
 * @property {Row} [base] what it was before the round `seen`, perhaps under another name
 * @property {number} seen the round of the answer
 * @property {number} [round] the same, if the cell differs from its base
 * @property {number} at
 */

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

/** @param {Row} row */
const listOf = ({ name }) => name.replace(/\[\d+\]$/, '')

/** @param {Row[]} rows @param {(row: Row) => unknown} keyOf @returns {Map<unknown, Row[]>} */
function groupBy(rows, keyOf) {
  const groups = new Map(rows.map(row => [keyOf(row), /** @type {Row[]} */ ([])]))
  for (const row of rows) groups.get(keyOf(row))?.push(row)
  return groups
}

/**
 * Finds the earlier row that each row continues. The earlier rows that are left over were removed.
 * @param {Row[]} rows @param {Row[]} earlier
 */
function match(rows, earlier) {
  /** @type {Map<Row, Row>} */ const bases = new Map()
  const removed = new Set(earlier)
  /** @param {Row[]} candidates @param {(row: Row) => string} keyOf */
  function pair(candidates, keyOf) {
    const free = groupBy([...removed], keyOf)
    for (const row of candidates.filter(one => !bases.has(one)).reverse()) { // of equal items, a queue loses the first
      const base = free.get(keyOf(row))?.pop()
      if (!base) continue
      bases.set(row, base)
      removed.delete(base)
    }
  }
  // Items move up only in a list that has become shorter. In any other, an equal value elsewhere may be chance, as among counters.
  const lists = groupBy(rows, listOf), earlierLists = groupBy(earlier, listOf)
  const shortened = [...lists].flatMap(([list, items]) => items.length < (earlierLists.get(list)?.length ?? 0) ? items : [])
  pair(rows, row => `${row.name}\n${row.json}`)
  pair(shortened, row => `${listOf(row)}\n${row.json}`)
  pair(rows, row => row.name)
  pair(rows.filter(row => row.text !== EMPTY), row => row.name.replace(/\[1\]$/, '')) // a string continues as its first line
  return { bases, removed }
}

/** Returns the rows as they were before this round. @param {Map<string, Cell>} cells @param {number} round @returns {Row[]} */
function rowsBefore(cells, round) {
  return [...cells].flatMap(([name, { text, json, base, seen }]) => {
    if (seen === round) return base ?? []
    return text === undefined || json === undefined ? [] : { name, text, json }
  })
}

/**
 * Returns the cells of a new answer. The first answer is no change, and an error says nothing about the data.
 * A change counts from the rows before this round, so a node that replays its log changes nothing.
 * @param {Map<string, Cell> | undefined} before @param {Line} shown @param {number} round
 */
export function cellsOf(before, { value = null, error, at }, round) {
  /** @type {Map<string, Cell>} */ const cells = new Map()
  if (error) return before ?? cells
  /** @type {(row: { name: string, text?: string, json?: string }, base?: Row) => void} */
  const put = ({ name, text, json }, base) => {
    const old = before?.get(name), since = old && old.json === json ? old.at : at
    cells.set(name, { text, json, base, seen: round, round: json === base?.json ? undefined : round, at: since })
  }
  const rows = rowsOf(value).map(([name, item]) => ({ name, text: inline(item), json: JSON.stringify(item) }))
  const { bases, removed } = match(rows, before ? rowsBefore(before, round) : rows)
  for (const row of rows) put(row, bases.get(row))
  // An item that has moved up takes the name of the removed one, because the nodes' rows are compared by name.
  for (const base of [...removed].slice(0, REMOVED_MAX)) put({ name: cells.has(base.name) ? `${base.name} before` : base.name }, base)
  return cells
}
