// Reads the value of a row as Lua, in the notation of lua/internal/object_text.lua:
//
//   Player { item = ITEMS.sword, best = math.huge, home = <1>{ x = 2 }, at = <table 1> }
//
// The work is linear in the size of the row, because a shared table is read only once.
import { escapeInvisible } from './dom.js'

/**
 * @typedef {object} Part A value, or an entry of a table.
 * @property {string} text all of the value, in one line
 * @property {string} [head] what precedes the braces of a table: its mark and its class
 * @property {Part[]} [parts] the entries of a table
 * @property {string} [name] the key of an entry, unless it belongs to the list
 * @property {boolean} [isField] whether that key is a string
 */

const NUMBERS = new Map([['inf', 'math.huge'], ['-inf', '-math.huge'], ['nan', '0/0']])
const ESCAPES = new Map([['"', '\\"'], ['\\', '\\\\'], ['\n', '\\n'], ['\t', '\\t'], ['\r', '\\r']])
const DEPTH_MAX = 8 // shared tables that lie deeper follow at the end, so that a long chain needs neither stack nor indentation

/** @type {(value: unknown) => value is string | Uint8Array} */
const isString = value => typeof value === 'string' || value instanceof Uint8Array
/** @type {(value: unknown) => any[]} */
const listOf = value => Array.isArray(value) ? value : []

/** @param {string | Uint8Array} string bytes, if it is not UTF-8 */
function escapeString(string) {
  /** @param {string} found */
  const escape = found => ESCAPES.get(found) ?? `\\x${found.charCodeAt(0).toString(16).padStart(2, '0')}`
  if (typeof string === 'string') return escapeInvisible(string.replace(/["\\]|[^ -~\x80-\uffff]/g, escape))
  return Array.from(string, byte => String.fromCharCode(byte)).join('').replace(/["\\]|[^ -~]/g, escape)
}

/** @type {(key: string | Uint8Array) => string} */
export const fieldName = key => typeof key === 'string' && /^[a-z_]\w*$/i.test(key) ? key : `["${escapeString(key)}"]`

/** @type {(head: string, parts: Part[]) => Part} */
export function tableOf(head, parts) {
  const texts = parts.map(({ name, text }) => name ? `${name} = ${text}` : text)
  return { head, parts, text: head + (parts.length > 0 ? `{ ${texts.join(', ')} }` : '{}') }
}

class Reader {
  /** @type {Map<number, number>} how often the row refers to each shared table */
  uses = new Map()
  /** @type {Map<number, number>} the number of each that was met */
  marks = new Map()
  /** @type {number[]} */
  postponed = []

  /**
   * @param {string[]} declared
   * @param {any[]} [shared] of a converted row. In a plain one, keys that begin with % mean nothing.
   */
  constructor(declared, shared) {
    this.lastFirst = declared.toReversed() // so that -1, for other fields, comes after them
    this.shared = shared
  }

  /** @param {any} form */
  countUses(form) {
    if (typeof form !== 'object' || form === null || isString(form)) return
    if (form['%ref']) this.uses.set(form['%ref'], (this.uses.get(form['%ref']) ?? 0) + 1)
    for (const part of form instanceof Map ? form.values() : Object.values(form)) this.countUses(part)
  }

  /** @type {(form: any, name: string) => any} */
  tag(form, name) {
    if (!this.shared) return undefined
    return form instanceof Map ? form.get(name) : form[name]
  }

  /** @type {(form: any, depth: number, mark?: string) => Part} */
  table(form, depth, mark = '') {
    const list = Array.isArray(form) ? form : listOf(this.tag(form, '%list'))
    const entries = form instanceof Map ? [...form] : Object.entries(form === list ? {} : form).sort(([a], [b]) => a < b ? -1 : 1)
    const fields = entries.filter(([key]) => !this.shared || key[0] !== '%')
    if (depth === 0) fields.sort(([a], [b]) => this.lastFirst.indexOf(b) - this.lastFirst.indexOf(a))
    const parts = list.map(value => this.value(value, depth + 1))
    for (const [key, value] of [...fields, ...listOf(this.tag(form, '%pairs')).map(listOf)]) {
      const name = isString(key) ? fieldName(key) : `[${this.value(key, depth + 1).text}]`
      parts.push({ ...this.value(value, depth + 1), name, isField: isString(key) })
    }
    const meta = this.tag(form, '%meta'), className = this.tag(form, '%class')
    if (meta) parts.push({ ...this.value(meta, depth + 1), name: '<metatable>' })
    return tableOf(isString(className) ? `${mark}${escapeString(className)} ` : mark, parts)
  }

  /** @type {(id: number, depth: number) => Part} */
  reference(id, depth) {
    const form = this.shared?.[id - 1] ?? {}
    if (this.uses.get(id) === 1 && depth < DEPTH_MAX) return this.table(form, depth)
    if (!this.marks.has(id)) {
      this.marks.set(id, this.marks.size + 1)
      if (depth < DEPTH_MAX) return this.table(form, depth, `<${this.marks.size}>`)
      this.postponed.push(id)
    }
    return { text: `<table ${this.marks.get(id)}>` }
  }

  /** @type {(form: any, depth: number) => Part} */
  value(form, depth) {
    if (isString(form)) return { text: `"${escapeString(form)}"` }
    if (typeof form !== 'object' || form === null) return { text: `${form ?? 'nil'}` }
    const number = NUMBERS.get(this.tag(form, '%number')), constant = this.tag(form, '%const'), id = this.tag(form, '%ref')
    if (number) return { text: number }
    if (isString(constant)) return { text: escapeString(constant) }
    return Number.isInteger(id) ? this.reference(id, depth) : this.table(form, depth)
  }
}

/**
 * Returns the value of a row, followed by the shared tables that lie too deep in it.
 * @param {any} value
 * @param {string[]} [declared] the fields that come first, in their order
 * @returns {Part[]}
 */
export function partsOf(value, declared = []) {
  const isConverted = Array.isArray(value) && value.length === 3 && value[0] === '\x01v'
  if (!isConverted) return [new Reader(declared).value(value, 0)]
  const shared = listOf(value[1]), reader = new Reader(declared, shared)
  reader.countUses(value)
  const parts = [reader.value(value[2], 0)]
  for (const id of reader.postponed) parts.push(reader.table(shared[id - 1] ?? {}, 0, `<${reader.marks.get(id)}>`)) // the list grows meanwhile
  return parts
}

/** @type {(parts: Part[]) => string} */
export const textOf = parts => parts.map(part => part.text).join('; ')
