// Makes an input for each argument that a command declares, and reads the arguments from them.
import { make, setText } from './dom.js'
import { kindOfTyped, readTyped } from './typed.js'

const KINDS = { any: 'text or JSON', json: 'JSON', map: 'JSON', int: 'whole number', number: 'number', ms: 'time, like 5s' }

function boundsOf({ type, least, most }) {
  const unit = type === 'text' ? ' bytes' : type === 'chars' ? ' characters' : type === 'ms' ? ' ms' : ''
  if (least === undefined && most === undefined) return undefined
  return (most === undefined ? `from ${least}` : least === undefined ? `up to ${most}` : `${least} to ${most}`) + unit
}

function hintOf(arg) {
  if (arg.hint) return arg.hint
  const kind = arg.list ? 'list in JSON' : arg.rest ? 'several, or a list in JSON' : KINDS[arg.type]
  const fields = arg.fields?.map(one => one.optional || one.default !== undefined ? `[${one.name}]` : one.name).join(' ')
  return [fields ? `${kind} with ${fields}` : kind, boundsOf(arg), arg.optional && arg.default === undefined && 'optional']
    .filter(Boolean).join(', ')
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

// Returns a list, because the last argument may stand for any number of values.
function read(arg, input) {
  if (arg.type === 'flag') return [input.checked || null]
  if (!arg.rest) return [input.value === '' && (arg.optional || arg.default !== undefined) ? null : readTyped(input.value, arg)]
  const list = readTyped(input.value, { ...arg, list: true })
  return Array.isArray(list) ? list : input.value.split(/\s+/).filter(Boolean).map(word => readTyped(word, arg))
}

// Where no type decides between 42 and "42", the hint says how the input is read.
function labelFor(arg, input) {
  const hint = make('small')
  input.oninput = () => setText(hint, arg.type !== 'any' || arg.list || input.value.trim() === '' ? hintOf(arg)
    : `read as ${read(arg, input).map(kindOfTyped).join(', ') || 'nothing'}`)
  input.oninput()
  return make('label', {}, make('span', {}, arg.name, ' ', hint), input)
}

// Makes the fields for a list of declared arguments. Without one, the service takes what is sent.
export function makeFields(args = [{ name: 'arguments', hint: 'if it takes any', type: 'any', rest: true }], oldInputs = new Map()) {
  const inputs = args.map(arg => keptInputFor(arg, oldInputs.get(arg.name)))
  const labels = args.map((arg, i) => labelFor(arg, inputs[i]))
  return {
    labels,
    inputs: new Map(args.map((arg, i) => [arg.name, inputs[i]])),
    values() {
      const values = args.flatMap((arg, i) => read(arg, inputs[i]))
      while (values.at(-1) === null) values.pop()
      return values
    },
    // Leads to the argument that a refusal names.
    blame(message) {
      const name = /^argument '([^']+)'/.exec(message)?.[1]
      args.forEach((arg, i) => inputs[i].toggleAttribute('aria-invalid', arg.name === name))
      inputs[args.findIndex(arg => arg.name === name)]?.focus()
    },
  }
}
