// Shows results and refusals.
import { replacer } from './client.js'
import { escapeInvisible, make } from './dom.js'

const WIDTH = 48, SHOWN_MAX = 100_000 // characters

// Lays a value out as JSON, in lines no longer than needed.
export function layOut(value, indent = '') {
  const line = JSON.stringify(value, replacer)
  if (typeof value !== 'object' || value === null || line.startsWith('{"$') || indent.length + line.length <= WIDTH) return line
  const inner = `${indent}  `
  const parts = Array.isArray(value) ? value.map(one => layOut(one, inner))
    : Object.entries(value).map(([name, one]) => `${JSON.stringify(name)}: ${layOut(one, inner)}`)
  const [first, last] = Array.isArray(value) ? '[]' : '{}'
  return `${first}\n${inner}${parts.join(`,\n${inner}`)}\n${indent}${last}`
}

export function textOf(value) {
  const text = escapeInvisible(layOut(value))
  return text.length <= SHOWN_MAX ? text : `${text.slice(0, SHOWN_MAX)}\n... and ${text.length - SHOWN_MAX} more characters`
}

// The keyboard can reach a long text, in order to scroll it.
const makeBlock = text => make('pre', { tabindex: 0 }, text)

// An earlier answer must not pass for that of the new call.
export function showWaiting(output) {
  output.className = 'waiting'
  output.replaceChildren(make('small', {}, 'Waiting for the answer …'))
}

// note: texts and elements that say when and where the value is from.
export function showValue(output, value, ...note) {
  output.className = 'good'
  output.replaceChildren(make('small', {}, ...note), makeBlock(textOf(value)))
}

export function showRefusal(output, { code, message, data, definite }, note) {
  const effect = definite ? 'refused, without effect' : 'the outcome is unknown: it may have run'
  output.className = 'bad'
  output.replaceChildren(make('small', {}, `✕ ${note ?? effect}`), makeBlock(escapeInvisible(`${code}: ${message}`)),
    ...(data === undefined || data === null ? [] : [makeBlock(textOf(data))]))
}
