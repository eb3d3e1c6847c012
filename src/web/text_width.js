// Says how much room a text gets. The widths come from a table and not from the browser, so that every font shows the same texts.
import { shorten } from './dom.js'

/** @type {[RegExp, number][]} In em, and about those of DejaVu Sans Bold, which is wider than the other common system fonts. */
const WIDTHS = [
  [/[ ijlIJ.,:;'|·/\\]/, 0.36],
  [/[frt()[\]!"_-]/, 0.47],
  [/[cksvxyz?]/, 0.62],
  [/[mwMW%@]/, 1.02],
  [/[A-Z#&+<=>×→★✓✕↻♥]/, 0.78],
  [/\p{Emoji_Presentation}/u, 1.25],
  [/[^\0-\u1fff]/, 1], // the ellipsis, symbols and East Asian scripts
]
const USUAL_WIDTH = 0.7

/** @param {string} character */
const emsOfCharacter = character => WIDTHS.find(([pattern]) => pattern.test(character))?.[1] ?? USUAL_WIDTH

/** @param {string} text */
export const emsOf = text => [...text].reduce((sum, character) => sum + emsOfCharacter(character), 0)

/** @param {string} text @param {number} size of the font */
export const widthOf = (text, size) => emsOf(text) * size

/**
 * Returns the longest beginning of a text that fits a width, with an ellipsis if it is not the whole.
 * @param {string} text @param {number} size of the font @param {number} width
 */
export function shortenTo(text, size, width) {
  let most = shorten(text).length
  while (most > 1 && widthOf(shorten(text, most), size) > width) most = Math.min(most - 1, Math.floor(most * 0.95))
  return shorten(text, most)
}

/**
 * Breaks a text into lines, if possible after a comma or between words. The last line is shortened if the rest does not fit.
 * @param {string} text @param {number} size of the font @param {number} width @param {number} most lines @returns {string[]}
 */
export function wrapTo(text, size, width, most) {
  const characters = [...shorten(text)]
  let used = 0
  const end = characters.findIndex(character => (used += widthOf(character, size)) > width)
  if (end < 1 || most === 1) return [shortenTo(text, size, width)]
  const fitting = characters.slice(0, end).join('')
  const cut = [',', ' '].map(mark => fitting.lastIndexOf(mark) + 1).find(length => length > fitting.length / 2)
  const line = fitting.slice(0, cut)
  return [line.trimEnd(), ...wrapTo(text.slice(line.length).trimStart(), size, width, most - 1)]
}
