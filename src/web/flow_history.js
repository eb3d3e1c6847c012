// Shows the input and the steps of a flow in its row of the list of tasks.js.
import { db, STALE } from './connection.js'
import { escapeInvisible, make } from './dom.js'
import { lineOf } from './rows.js'

/** @typedef {Record<string, any>} Fields */

/** @type {Set<string>} The histories that are open. The list makes a new row whenever a flow changes. */
const opened = new Set()

/**
 * Returns an element for each of the named fields that the row has.
 * @type {(row: Fields, names: string[]) => HTMLElement[]}
 */
export function makeFields(row, names) {
  const present = names.filter(name => row[name] !== undefined)
  return present.map(name => make('span', {}, make('small', {}, name), ' ', make('code', {}, lineOf(row[name])), ' '))
}

/** @type {(step: Fields) => HTMLElement} */
function makeStep(step) {
  const { position, kind, name, at, error, compensates } = step
  const title = `${compensates ? 'cancel: ' : ''}${kind} ${kind === 'sleep' ? '' : escapeInvisible(name)} `
  const time = at && make('span', {}, make('small', {}, new Date(at).toLocaleString()), ' ')
  const cause = error && make('p', {}, `${error.code}: `, make('code', {}, lineOf(error.message ?? '')))
  return make('li', { value: position }, time, make('span', {}, title), ...makeFields(step, ['task', 'key', 'signal', 'result']), cause)
}

const makeGone = () => make('div', {}, make('small', {}, 'Its input and history are gone.'))

/** @type {(mount: string, id: string) => Promise<HTMLElement[]>} */
async function readHistory(mount, id) {
  try {
    let flow = await db.call(`${mount}.tasks.show`, [id], STALE)
    if (flow.kept) flow = await db.call(`${mount}.tasks.history`, [id], STALE)
    if (!flow.history) return [makeGone()]
    return [...makeFields(flow, ['input', 'restarts']), make('ol', {}, ...Object.values(flow.history).map(makeStep))]
  } catch (/** @type {any} */ refusal) {
    return [make('p', {}, `The history cannot be read: ${refusal.code}: ${refusal.message}`)]
  }
}

/**
 * Returns an element that reads the history when it is opened.
 * @type {(mount: string, row: Fields) => HTMLElement}
 */
export function makeHistory(mount, { id, state, kept }) {
  if (state === 'ended' && !kept) return makeGone()
  const key = `${mount} ${id}`
  const contents = make('div')
  const summary = make('summary', { 'aria-label': `Input and history of flow ${lineOf(id)}` }, 'Input and history')
  const details = make('details', { open: opened.has(key), toggle }, summary, contents)
  async function toggle() {
    if (!details.open) {
      opened.delete(key)
      return
    }
    opened.add(key)
    contents.replaceChildren(...await readHistory(mount, id))
  }
  return details
}
