// The logs of the lab as a table: a row for each node, a column for each index. The viewer shares the cells (logs.js).
import { make } from './dom.js'
import { leaderOf, roleOf, termClass } from './lab_words.js'

const SINGLE = 10 // the last indexes have a column each; before them, one column stands for a stretch in which no row changes
const COLUMNS_MAX = 60, COLUMNS_MIN = 5
const STATES = { snapshot: 'in a snapshot', committed: 'committed', stored: 'on the disk', open: 'not known to be committed' }

export const termAt = (log, index) => index <= log.last ? log.runs.findLast(([first]) => first <= index)?.[1] : undefined

export const indexesOf = (first, last) => first === last ? `#${first}` : `#${first}–${last}`

// Returns [ first, last ] of each column. The last `single` indexes have a column each, and a column begins at each of `starts`.
export function columnsOf(logs, single, starts = []) {
  const last = Math.max(COLUMNS_MIN, ...logs.map(log => log.last))
  const firsts = new Set(logs.flatMap(log => [...log.runs.slice(-COLUMNS_MAX).map(([first]) => first),
    ...[log.last, log.commit, log.base, log.durable].map(index => (index ?? 0) + 1)]).concat(starts))
  for (let back = 0; back < single; back++) firsts.add(last - back)
  const sorted = [...firsts].filter(index => index >= 1 && index <= last).sort((a, b) => a - b).slice(-COLUMNS_MAX)
  return sorted.map((first, i) => [first, (sorted[i + 1] ?? last + 1) - 1])
}

function entryCell(node, index, view, before) {
  const term = termAt(node, index)
  if (term === undefined) return make('td')
  const was = before && termAt(before.nodes[node.id - 1], index), promised = termAt(view.committed, index)
  const state = index <= node.base ? 'snapshot' : index <= node.commit ? 'committed' : node.role === 'down' ? 'stored' : 'open'
  const notes = [index > node.durable && 'not on the disk yet', was && was !== term && `overwrote an entry of term ${was}`]
  const marks = [index > node.durable && 'unwritten', index <= node.commit && promised !== term && 'wrong']
  return make('td', {}, entryOf(index, term, state, notes, marks,
    was && was !== term ? make('small', { class: `was ${termClass(was)}` }, `was ${was}`) : undefined))
}

// Draws an entry. Its title has the notes, and its classes the marks, except those that are false.
export function entryOf(index, term, state, notes, marks, detail) {
  const label = `Entry ${index}${term ? ` of term ${term}` : ''}: ${[STATES[state], ...notes].filter(Boolean).join(', ')}`
  const looks = ['entry', termClass(term || 1), state, ...marks].filter(Boolean).join(' ')
  return make('span', { class: looks, title: label, role: 'img', 'aria-label': label }, String(term), detail)
}

// Shows how many voters have the most common entry at an index.
function copiesCell(view, index) {
  const voters = (leaderOf(view) ?? view.nodes.find(node => node.voters?.length > 0))?.voters ?? view.nodes.map(node => node.id)
  const terms = voters.map(id => termAt(view.nodes[id - 1], index)).filter(term => term !== undefined)
  const count = Math.max(0, ...terms.map(term => terms.filter(other => other === term).length))
  return make('td', { class: 2 * count > voters.length && 'majority' }, count > 0 ? `${count}/${voters.length}` : '')
}

function promisedCell(view, index) {
  const term = termAt(view.committed, index)
  return make('td', {}, term === undefined ? undefined : make('span', { class: `entry committed ${termClass(term)}` }, String(term)))
}

// before: an earlier view. Entries that have replaced others since then are marked.
export function showLogs(box, view, before) {
  const columns = columnsOf([...view.nodes, view.committed], SINGLE)
  const head = (text, properties) => make('th', { scope: 'col', ...properties }, text)
  const sum = (name, title, cell) => make('tr', { class: name }, make('th', { scope: 'row', colspan: 3, title }, name),
    ...columns.map(([first]) => cell(view, first)))
  const atEnd = box.scrollLeft + box.clientWidth >= box.scrollWidth - 2
  box.replaceChildren(make('table', { class: columns.length > 8 && 'long' },
    make('thead', {}, make('tr', {}, head('node'), head('term'), head('vote'),
      ...columns.map(([first, last]) => head(indexesOf(first, last), { class: 'index' })))),
    make('tbody', {}, ...view.nodes.map(node => make('tr', { class: node.role, id: `log-${node.id}` },
      make('th', { scope: 'row' }, make('b', {}, String(node.id)), ' ', make('small', {}, roleOf(node))),
      make('td', {}, String(node.term)), make('td', {}, node.voted ? String(node.voted) : '–'),
      ...columns.map(([first]) => entryCell(node, first, view, before))))),
    make('tfoot', {}, sum('copies', 'How many voters have the most common entry at this index', copiesCell),
      sum('promised', 'The entries that some leader has committed', promisedCell))))
  if (atEnd && columns.length > SINGLE) box.scrollLeft = box.scrollWidth
}
