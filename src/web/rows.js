// Reads rows, and turns their keys and values into text.
import { textOf } from './answer.js'
import { replacer } from './client.js'
import { db, STALE } from './connection.js'

/** @typedef {{ mount: string, map: string }} MapName */
/** @typedef {{ key: unknown, by?: unknown, value?: unknown, packed?: unknown, expires?: number, older?: boolean }} Row */

const LINE_MAX = 200 // characters

/**
 * @param {MapName} name
 * @param {object} options of tidelock.rows
 * @returns {Promise<{ rows: Row[], after?: unknown, index: number }>}
 */
export async function readRows({ mount, map }, options) {
  const { value, index } = await db.request('tidelock.rows', [mount, map, options], STALE)
  return { ...value, index }
}

/**
 * Escapes the characters that are invisible or reorder the text around them, so that different values look different.
 * @param {string} json
 */
function escapeInvisible(json) {
  return json.replace(/[\x7f-\xa0\p{Cf}\p{Zl}\p{Zp}]/gu,
    found => found.split('').map(unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`).join(''))
}

/**
 * Returns the beginning of a value as one line of JSON.
 * @param {unknown} value
 */
export function lineOf(value) {
  const json = JSON.stringify(value, replacer)
  return escapeInvisible(json.length <= LINE_MAX ? json : `${json.slice(0, LINE_MAX)}… (${json.length.toLocaleString('en')} characters)`)
}

/**
 * Returns a value as indented JSON.
 * @param {unknown} value
 */
export const blockOf = value => escapeInvisible(textOf(value))
