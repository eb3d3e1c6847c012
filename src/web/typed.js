// Reads what a user has typed as a value of a declared type, for the forms and the search alike.
import { replacer, reviver } from './client.js'

/** @typedef {{ type?: string, list?: boolean }} Type as an interface describes it; none means `any` */

/**
 * Returns undefined unless the text is JSON. Numbers keep their digits, so that a node refuses one that JavaScript would round.
 * @param {string} text
 */
function parse(text) {
  try {
    return JSON.parse(text, (key, value, { source = '' }) => typeof value === 'number' ? JSON.rawJSON(source) : reviver(key, value))
  } catch {
    return undefined
  }
}

/** @type {(value: unknown) => string} */
export const kindOfTyped = value => value === null ? 'nil' : JSON.isRawJSON(value) ? 'number' : typeof value === 'boolean' ? 'boolean'
  : typeof value === 'string' || value instanceof Uint8Array ? 'text' : Array.isArray(value) ? 'list' : 'map'

/** @type {(value: any) => boolean} whether it is a number that a node accepts */
export const isNumber = value => JSON.isRawJSON(value)
  && (/^-?\d+$/.test(value.rawJSON) ? BigInt(value.rawJSON) ** 2n <= 2n ** 106n : Number.isFinite(Number(value.rawJSON)))

/**
 * Returns the value to send. What does not fit the type stays a text, which the service converts, or refuses by the argument's name.
 * @param {string} text
 * @param {Type | Type[]} [declared] or the types of the fields of an index, whose key is a list or only its first element
 * @returns {unknown}
 */
export function readTyped(text, declared = {}) {
  const types = [declared].flat(), { type = 'any', list } = types[0] ?? {}, json = parse(text)
  if (Array.isArray(json) && (list || types.length > 1)) return json.map((element, i) => {
    const { type } = types[list ? 0 : i] ?? {}
    return type === 'json' || JSON.isRawJSON(element) ? readTyped(JSON.stringify(element, replacer), { type }) : element
  })
  if (list) return text
  if (['int', 'number', 'ms'].includes(type)) return [parse(text.replace(/^(-?)0+(?=\d)/, '$1'))].find(isNumber) ?? text
  if (type === 'bool') return typeof json === 'boolean' ? json : text
  if (json === undefined || !['any', 'json', 'map'].includes(type)) return text
  return type !== 'any' && kindOfTyped(json) === 'text' ? text : json // the service parses a text as JSON, so it must keep its quotes
}
