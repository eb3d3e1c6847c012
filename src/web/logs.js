// Draws the end of each node's log as a row of cells, aligned by index, in the way of the lab.
import { make } from './dom.js'
import { columnsOf, entryOf, indexesOf, termAt } from './lab_logs.js'

const SINGLE = 8 // the last indexes have a column each, if there is room
const BRIEF = 64, WIDE = 104, TERM = 44 // pixels of a column: without a text; with one; on a small screen, which shows only terms
const OTHER_SHARE = 0.15 // of the table's width, for a column that is no part of the logs; on a small screen they take more
const COMMANDS_MAX = 2000

/** @typedef {import('./scene.js').Line} Line */
/** @typedef {{ last: number, commit: number, base: number, runs: [number, number | ''][] }} Log */

/** The commands of recent entries. An index and a term identify an entry on all nodes. */
export class Commands {
  /** @type {Map<string, string>} */ texts = new Map()

  /** @param {Line} line of kind `progress` */
  add({ last, runs, commands }) {
    if (!Array.isArray(runs) || !Array.isArray(commands)) return
    commands.forEach((text, i) => {
      const index = last - commands.length + 1 + i
      this.texts.set(`${index} ${termAt({ last, runs }, index)}`, String(text))
    })
    for (const key of this.texts.keys()) if (this.texts.size > COMMANDS_MAX) this.texts.delete(key); else break
  }
}

/** Recordings name only the last terms of a log, and older ones name none. @param {import('./scene.js').Node} node @returns {Log} */
function logOf({ last = 0, commit = 0, snapshot = 0, progress }) {
  const runs = progress?.runs
  return { last: Math.max(last, commit), commit, base: Math.min(snapshot, commit), runs: [[1, ''], ...Array.isArray(runs) ? runs : []] }
}

/** @param {Log} log @param {number[]} column @param {Commands} commands */
function cellOf(log, [first, last], commands) {
  const term = termAt(log, first)
  if (term === undefined) return make('td', { class: 'log' })
  const state = first <= log.base ? 'snapshot' : first <= log.commit ? 'committed' : 'open'
  const text = first < last ? `× ${(last - first + 1).toLocaleString('en')}` : commands.texts.get(`${first} ${term}`) ?? ''
  if (state === 'snapshot') return make('td', { class: 'log' }, entryOf(indexesOf(first, last), '', state, [text], [], make('span', {}, state)))
  // The service's name is the same in most cells, so only the title has it.
  return make('td', { class: 'log' }, entryOf(indexesOf(first, last), term, state, [text], [],
    make('span', {}, text.replace(/^[^ .(]+\./, ''))))
}

/**
 * Returns the headings of the columns that fit into a table of `table` pixels, and the cells of each node.
 * @param {import('./scene.js').Scene} scene @param {number} table
 */
export function drawLogs({ nodes, commands, pins }, table) {
  for (const { progress } of nodes) if (progress) commands.add(progress) // the last entries of a node that stands still may be forgotten
  const logs = nodes.map(logOf), ends = logs.map(log => log.last), small = matchMedia('(max-width: 56rem)').matches
  const width = table * Math.max(0.2, 1 - OTHER_SHARE * (small ? 2.4 + 1.2 * pins.size : 1 + pins.size))
  const agreed = Math.min(...logs.filter(log => log.last > 0).map(log => log.commit))
  const isBrief = (/** @type {number[]} */ [first, last]) =>
    first < last || !logs.some(log => !['(noop)', undefined].includes(commands.texts.get(`${first} ${termAt(log, first)}`)))
  const fit = (/** @type {number[][]} */ some) => some.reduce((sum, one) => sum + (small ? TERM : isBrief(one) ? BRIEF : WIDE), 0) <= width
  // What all nodes have committed gives way first, then the single entries, so that the place where logs differ stays in sight.
  /** @type {number[][]} */ let columns = []
  for (let single = SINGLE; single > 0 && !(columns.length > 0 && fit(columns)); single--) {
    columns = columnsOf(logs, single, ends)
    while (columns[1]?.[1] <= agreed && !fit(columns)) columns.shift()
  }
  while (columns.length > 1 && !fit(columns)) columns.shift()
  return {
    heads: columns.map(([first, last]) => make('th', { scope: 'col', class: isBrief([first, last]) ? 'log brief' : 'log',
      title: indexesOf(first, last) }, first === last ? `#${first}` : `…${last}`)),
    rows: logs.map(log => columns.map(column => cellOf(log, column, commands))),
  }
}
