// Shows one value in a cell of the table of rows. node.css gives each kind of value its own font and alignment.
import { showText } from './rows.js'

const NUMBER = /^-?(\d+(\.\d+)?(e[+-]\d+)?|math\.huge)$/
// A string keeps its quotes if it would otherwise be invisible, hide a space or an escape, or look like another kind of value.
const AMBIGUOUS = /^$|^[\s"{[]|\s$|\\|^(true|false|nil)$/
const LONG = 24 // characters; only longer texts are cut when the table lacks room

/**
 * @param {string} literal a value as Lua or JSON, or '' if there is none
 * @returns {'missing' | 'string' | 'number' | 'code'}
 */
export function kindOf(literal) {
  if (literal === '') return 'missing'
  if (literal.startsWith('"')) return 'string'
  return NUMBER.test(literal) ? 'number' : 'code'
}

/** @param {string} literal of a string */
function withoutQuotes(literal) {
  const bare = literal.slice(1, -1).replaceAll('\\"', '"')
  return AMBIGUOUS.test(bare) || !Number.isNaN(Number(bare)) ? literal : bare
}

/** Returns the length of a number's point and decimals. @param {string} literal */
export const decimalsOf = literal => /^-?\d+(\.\d+)$/.exec(literal)?.[1].length ?? 0

/**
 * @param {HTMLElement} cell with a `code` element inside
 * @param {string} literal
 * @param {number} decimals the most in its column; shorter numbers are padded, so that the points line up
 */
export function showCell(cell, literal, decimals) {
  const code = /** @type {HTMLElement} */ (cell.querySelector('code'))
  const kind = kindOf(literal)
  cell.dataset.kind = kind
  code.classList.toggle('long', kind !== 'number' && literal.length > LONG)
  code.style.paddingRight = kind === 'number' ? `${decimals - decimalsOf(literal)}ch` : ''
  showText(code, kind === 'string' ? withoutQuotes(literal) : literal, cell)
}
