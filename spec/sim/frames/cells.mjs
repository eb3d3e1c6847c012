// Checks which cells src/web/replica.js marks as changed or removed.
//
//   node spec/sim/frames/cells.mjs
import assert from 'node:assert/strict'
import { cellsOf } from '../../../src/web/replica.js'

/** Returns the marked cells of a node that answers `first` in one round, and the other values in the next. */
function marks(first, ...values) {
  let cells = cellsOf(undefined, { value: first, at: 0 }, 1)
  for (const value of values) cells = cellsOf(cells, { value, at: 1 }, 2)
  const marked = [...cells].filter(([, cell]) => cell.round === 2)
  return marked.map(([name, { text, base }]) => `${name}: ${base?.text ?? 'new'} > ${text ?? 'removed'}`).sort()
}

// Lists that become shorter
assert.deepEqual(marks(['a', 'b', 'c'], ['b', 'c']), ['[1] before: a > removed'])
assert.deepEqual(marks(['a', 'b', 'c'], ['a', 'c']), ['[2] before: b > removed'])
assert.deepEqual(marks(['a', 'b', 'c'], ['a', 'b']), ['[3]: c > removed'])
assert.deepEqual(marks(['a', 'b', 'a'], ['b', 'a']), ['[1] before: a > removed'])
assert.deepEqual(marks(['a'], []), [': new > (empty)', '[1]: a > removed'])
assert.deepEqual(marks({ todo: [{ id: 1 }, { id: 2 }], done: [0] }, { todo: [{ id: 2 }], done: [0, { id: 1 }] }),
  ['done[2]: new > id: 1', 'todo[1] before: id: 1 > removed'])

// Other lists are compared by position.
assert.deepEqual(marks([1, 2], [2, 3]), ['[1]: 1 > 2', '[2]: 2 > 3'])
assert.deepEqual(marks(['a', 'b'], ['b', 'a']), ['[1]: a > b', '[2]: b > a'])

// Strings and their lines
assert.deepEqual(marks({ note: 'a' }, { note: 'a\nb' }), ['note[2]: new > b'])
assert.deepEqual(marks({ note: 'a b' }, { note: 'a\nb' }), ['note[1]: a b > a', 'note[2]: new > b'])
assert.deepEqual(marks({ note: 'a\nb' }, { note: 'a' }), ['note[2]: b > removed'])

// Fields
assert.deepEqual(marks({ a: 1, b: 1 }, { b: 2, c: 1 }), ['a: 1 > removed', 'b: 1 > 2', 'c: new > 1'])

// The answers in between do not count, so a node that catches up or replays its log agrees with the others.
assert.deepEqual(marks(['a', 'b', 'c'], ['b', 'c'], ['c']), marks(['a', 'b', 'c'], ['c']))
assert.deepEqual(marks(['b', 'c'], [], ['a'], ['a', 'b', 'c'], ['b', 'c']), [])

// A removal is forgotten in the next round.
const queue = [['a', 'b'], ['b'], ['b']].reduce((cells, value, round) => cellsOf(cells, { value, at: round }, round), undefined)
assert.deepEqual([...queue].map(([name, cell]) => [name, cell.round]), [['[1]', undefined]])
