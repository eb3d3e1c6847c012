// Makes an input for each argument that a command declares, and reads it as JSON. The service converts texts to what it declares.
import { reviver } from './client.js'
import { make } from './dom.js'

const KINDS = { any: 'text or JSON', json: 'JSON', map: 'JSON', int: 'whole number', number: 'number', ms: 'time, like 5s' }
const LOOSE = ['any', 'json', 'map']

function boundsOf({ type, least, most }) {
  const unit = type === 'text' ? ' bytes' : type === 'chars' ? ' characters' : type === 'ms' ? ' ms' : ''
  if (least === undefined && most === undefined) return undefined
  return (most === undefined ? `from ${least}` : least === undefined ? `up to ${most}` : `${least} to ${most}`) + unit
}

function hintOf(arg) {
  if (arg.hint) return arg.hint
  const kind = arg.list ? 'list in JSON' : arg.rest ? 'several, or a list in JSON' : KINDS[arg.type]
  const fields = arg.fields?.map(one => one.optional || one.default !== undefined ? `[${one.name}]` : one.name).join(' ')
  return [fields ? `${kind} with ${fields}` : kind, boundsOf(arg), arg.optional && arg.default === undefined && 'optional'].filter(Boolean).join(', ')
}

function isJson(text) {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

// JSON stays as it was typed, so that no digit is lost. All else is a text.
const looseJson = text => isJson(text) ? text : JSON.stringify(text)

function restJson(text, type) {
  if (text.trim().startsWith('[') && isJson(text)) return text.trim().slice(1, -1).trim()
  return text.split(/\s+/).filter(Boolean).map(LOOSE.includes(type) ? looseJson : word => JSON.stringify(word)).join(',')
}

function inputFor(arg) {
  if (arg.type === 'flag') return make('input', { type: 'checkbox' })
  const choices = arg.type === 'bool' ? ['true', 'false'] : arg.enum
  if (choices && !arg.list && !arg.rest)
    return make('select', {}, ...(arg.optional ? [make('option', { value: '' }, arg.default ? `${arg.default}, by default` : '')] : []),
      ...choices.map(choice => make('option', {}, choice)))
  return make('input', { autocomplete: 'off', spellcheck: 'false', autocapitalize: 'off', placeholder: arg.default })
}

// An input outlives a deploy that keeps its argument's name and kind, so that its text and the focus do too.
function keptInputFor(arg, old) {
  const input = inputFor(arg)
  if (old?.type !== input.type || old.textContent !== input.textContent) return input
  old.placeholder = input.placeholder
  return old
}

// Returns the argument in JSON; '' for no more arguments.
function read(arg, input) {
  if (arg.type === 'flag') return input.checked ? 'true' : 'null'
  if (arg.rest) return restJson(input.value, arg.type)
  if (input.value === '' && (arg.optional || arg.default !== undefined)) return 'null'
  return arg.list || LOOSE.includes(arg.type) ? looseJson(input.value) : JSON.stringify(input.value)
}

// Makes the fields for a list of declared arguments. Without one, the service takes what is sent.
export function makeFields(args = [{ name: 'arguments', hint: 'if it takes any', type: 'any', rest: true }], oldInputs = new Map()) {
  const inputs = args.map(arg => keptInputFor(arg, oldInputs.get(arg.name)))
  const labels = args.map((arg, i) => make('label', {}, make('span', {}, arg.name, ' ', make('small', {}, hintOf(arg))), inputs[i]))
  return {
    labels,
    inputs: new Map(args.map((arg, i) => [arg.name, inputs[i]])),
    // All arguments. Numbers keep their digits, so that the node rejects one that JavaScript would round.
    values() {
      const values = args.map((arg, i) => read(arg, inputs[i])).filter(text => text !== '')
      while (values.at(-1) === 'null' && values.length > 0) values.pop()
      return JSON.parse(`[${values.join(',')}]`, (key, value, parsed) =>
        typeof value === 'number' && parsed ? JSON.rawJSON(parsed.source) : reviver(key, value))
    },
    // Leads to the argument that a refusal names.
    blame(message) {
      const name = /^argument '([^']+)'/.exec(message)?.[1]
      args.forEach((arg, i) => inputs[i].toggleAttribute('aria-invalid', arg.name === name))
      inputs[args.findIndex(arg => arg.name === name)]?.focus()
    },
  }
}
