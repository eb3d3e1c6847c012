// Reads rows, and shows their keys and values as text.
import { replacer } from './client.js'
import { db, STALE } from './connection.js'
import { escapeInvisible, setText } from './dom.js'

/** @typedef {{ mount: string, map: string }} MapName */
/** @typedef {{ key: unknown, by?: unknown, value?: unknown, packed?: unknown, expires?: number, older?: boolean }} Row */

const LINE_MAX = 200 // characters
const TIMES_FROM = Date.UTC(2015, 0), TIMES_UNTIL = Date.UTC(2060, 0) // narrow, so that few ids and amounts look like times

/** @type {WeakMap<HTMLElement, string>} The text of each element of `showText`, before it was shortened. */
const texts = new WeakMap()

/**
 * @param {MapName} name
 * @param {object} options of tidelock.rows
 * @returns {Promise<{ rows: Row[], after?: unknown, index: number }>}
 */
export async function readRows({ mount, map }, options) {
  const { value, index } = await db.request('tidelock.rows', [mount, map, options], STALE)
  return { ...value, index }
}

/** @type {(text: string, max?: number) => string} */
export const shorten = (text, max = LINE_MAX) =>
  text.length <= max ? text : `${text.slice(0, max)}… (${text.length.toLocaleString('en')} characters)`

/** @type {(value: unknown) => string} */
export const jsonOf = value => escapeInvisible(JSON.stringify(value, replacer))

/**
 * Returns the beginning of a value as one line of JSON.
 * @param {unknown} value
 */
export const lineOf = value => escapeInvisible(shorten(JSON.stringify(value, replacer)))

/** @param {HTMLElement} element */
export const highlight = element => element.animate({ backgroundColor: 'var(--marked)', offset: 0 }, { duration: 2000, easing: 'ease-in' })

/**
 * Returns the local date and time for a number that looks like `ctx.now`, or ''. Seconds get none, because amounts are often that large.
 * @param {string} text
 */
function dateOf(text) {
  const time = Number(text)
  return time >= TIMES_FROM && time < TIMES_UNTIL ? new Date(time).toLocaleString() : ''
}

/**
 * Shows the beginning of a text, and highlights `around` if any of the text has changed. The style sheet adds the date to a time, so that
 * a copy has only the value.
 * @type {(element: HTMLElement, text: string, around?: HTMLElement) => void}
 */
export function showText(element, text, around = element) {
  if (texts.has(element) && texts.get(element) !== text) highlight(around)
  texts.set(element, text)
  element.dataset.date = dateOf(text)
  setText(element, shorten(text))
}
