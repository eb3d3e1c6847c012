// Shows the tasks and flows of one service at a time, with the actions of an operator. Like the data browser, it reads one page again
// whenever the node has applied an entry.
import { db, STALE } from './connection.js'
import { make, setChildren, setText } from './dom.js'
import { makeFields, makeHistory } from './flow_history.js'
import { lineOf } from './rows.js'
import { describeWait, makeGroupRow, makePauseButton } from './task_groups.js'
import { askForToken } from './token.js'

/** @typedef {{ id: number | string, name: string, state: string, since: number, [detail: string]: any }} Row a flow's id is a string */
/** @typedef {Record<string, number>} ByState */
/** @typedef {Record<string, ByState>} ByName */
/** @typedef {{ held: boolean, tasks: ByName, flows: ByState, outcomes?: ByName, endings?: ByState, waits?: Record<string, string> }} Counts */

const PAGE_ROWS = 10
const TASK_STATES = ['ready', 'delayed', 'running', 'finishing', 'failed', 'late', 'unknown']
const FLOW_STATES = ['open', 'failed', 'error', 'unhandled']
const DETAILS = ['tasks', 'unhandled', 'priority', 'group', 'attempts', 'flow', 'version', 'input', 'result', 'key']
/** @type {Record<string, string>} The states that a service lacks if it loads only under the rules of runtime 3. */
const NEWER_LABELS = { late: 'late results', unknown: 'unknown outcomes', error: 'ended with an error', unhandled: 'unhandled signals' }
const COMPENSATION_WARNING = 'A function "cancel" may repeat a compensation that "run" has made, so read the history before you cancel.'
const LATE_RESULTS_WARNING = 'Its function "cancel" will get late results at a retry, a cancellation or a deploy. '
  + 'If you have settled the flow by hand, end it with "tidelock tasks MOUNT --flows --cancel ID --force".'

/** @type {(id: string) => any} */
const $ = id => document.getElementById(`tasks-${id}`)

/** @type {Record<string, Counts>} by mount */
let counts = {}
/** @type {{ flows?: boolean, state?: string, name?: string }} With a name, the table shows the groups of that task. */
let filter = {}
/** @type {unknown[]} The `next` of each page before the current one. */
let cursors = []
/** @type {unknown} */
let next
/** @type {Map<string, HTMLElement>} The table's rows by their contents, so that an update keeps the focus. */
let shown = new Map()
let current = '' // the node and entry that the section shows
let names = '' // the tasks that have a button for their groups
let hasGroups = false // whether the cluster's runtime has them
let requests = 0 // only the answer to the latest request is shown

const filters = [undefined, ...TASK_STATES, ...FLOW_STATES].map((state, i) => {
  const own = { state, flows: i > TASK_STATES.length || undefined }
  const click = () => { filter = own; turnTo([]) }
  const label = NEWER_LABELS[state ?? ''] ?? `${state ?? 'all'} ${own.flows ? 'flows' : 'tasks'}`
  return { ...own, button: make('button', { type: 'button', class: 'chip', click }, `${label} `, make('small')) }
})

/**
 * Runs an operator's command after a confirmation, because each can repeat or drop an effect outside the cluster.
 * @param {string} mount
 * @param {string} action
 * @param {string} question
 * @param {unknown[]} args
 * @returns {Promise<any>} the answer, if there is one
 */
async function act(mount, action, question, ...args) {
  if (!confirm(question)) return
  for (const id of ['outcome', 'advice']) setText($(id), '')
  const answer = await db.call(`${mount}.tasks.${action}`, args).catch(({ code, message, definite }) =>
    setText($('outcome'), `The ${action} ${definite ? 'was refused' : 'has an unknown outcome'}: ${code}: ${message}`))
  await load()
  return answer
}

/** @type {(mount: string, row: Row) => HTMLElement} */
function makeReopenButton(mount, { id, name }) {
  async function click() {
    const question = `Reopen the flow ${lineOf(id)} (${name}) of ${mount}? A retry or the next deploy then continues it.`
    const facts = await act(mount, 'reopen', question, id)
    if (!facts) return
    const advice = [`The flow ${lineOf(id)} is now among the failed flows, where you can retry or cancel it.`]
    if (facts.late) advice.push(LATE_RESULTS_WARNING)
    else if (!facts.repeats) advice.push('No step will run again: it has ended with an error of its own, or its task may not be repeated.')
    if (facts.compensates) advice.push(COMPENSATION_WARNING)
    setText($('advice'), advice.join(' '))
  }
  return make('button', { type: 'button', 'aria-label': `Reopen flow ${lineOf(id)}`, click }, 'Reopen')
}

/**
 * The request names the step that the row shows, so it ends no later wait.
 * @type {(mount: string, row: Row) => HTMLElement}
 */
function makeEndWaitButton(mount, { id, name, awaits, steps, restarts }) {
  const wait = awaits ? 'timeout' : 'sleep'
  async function click() {
    const ended = await act(mount, 'run', `End the ${wait} of the flow ${lineOf(id)} (${name}) of ${mount} now?`, id, steps, restarts ?? 0)
    if (ended === false) setText($('advice'), `That ${wait} was already over, so nothing was changed.`)
  }
  return make('button', { type: 'button', 'aria-label': `End ${wait} of flow ${lineOf(id)}`, click }, `End ${wait}`)
}

/** @type {(mount: string, row: Row) => HTMLElement} */
function makeRow(mount, row) {
  const isFlow = typeof row.id === 'string'
  const what = `${isFlow ? 'flow' : 'task'} ${lineOf(row.id)}`
  /** @type {(action: string, label: string) => HTMLElement} */
  function button(action, label) {
    const warning = action === 'cancel' && row.reopened ? ` ${COMPENSATION_WARNING}` : ''
    const click = () => act(mount, action, `${label} the ${what} (${row.name}) of ${mount}?${warning}`, row.id)
    return make('button', { type: 'button', 'aria-label': `${label} ${what}`, click }, label)
  }
  const details = makeFields(row, [row.awaits ? 'awaits' : 'step', ...DETAILS])
  if (row.due > row.since) details.push(make('span', {}, make('small', {}, 'until'), ` ${new Date(row.due).toLocaleString()}`))
  if (row.waits) details.unshift(make('div', {}, `${row.waits_on === 'group' ? 'Its group' : 'The whole task'} is ${describeWait(row.waits)}.`))
  if (row.cancelled && !isFlow) details.unshift(make('div', {}, 'Its worker is told to stop.'))
  if (isFlow) details.push(makeHistory(mount, row))
  const canEndWait = isFlow && row.due > row.since && row.steps !== undefined // the library of runtime 3 has no `steps`
  return make('tr', { class: row.state },
    make('th', { scope: 'row' }, make('code', {}, lineOf(row.id))), make('td', {}, row.name),
    make('td', {}, make('b', {}, row.state), make('small', {}, new Date(row.since).toLocaleString())),
    make('td', {}, row.error && make('p', {}, `${row.error.code}: `, make('code', {}, lineOf(row.error.message ?? ''))), ...details),
    make('td', {}, ['failed', 'delayed'].includes(row.state) ? button('retry', 'Retry') : undefined,
      row.waits === 'paused' ? makePauseButton(act, mount, row.name, row.waits_on === 'group' ? row.group : undefined, true) : undefined,
      row.kept ? makeReopenButton(mount, row) : undefined, canEndWait ? makeEndWaitButton(mount, row) : undefined, ' ',
      ['finishing', 'ended', 'unknown'].includes(row.state) ? undefined : button('cancel', row.state === 'late' ? 'Discard' : 'Cancel')))
}

function showCounts() {
  const { held, tasks, flows, outcomes, endings, waits } = counts[$('mount').value]
  for (const { state, flows: ofFlows, button } of filters) {
    const states = state ? [state] : TASK_STATES.filter(each => each !== 'unknown') // as in the list
    const numbers = (ofFlows ? [flows, endings ?? {}] : [tasks, outcomes ?? {}].flatMap(Object.values))
      .flatMap(one => states.map(each => one[each] ?? 0))
    button.hidden = !outcomes && (state ?? '') in NEWER_LABELS
    setText(button.lastChild, numbers.reduce((sum, n) => sum + n, 0).toLocaleString('en'))
    button.setAttribute('aria-pressed', `${!filter.name && state === filter.state && ofFlows === filter.flows}`)
  }
  const declared = hasGroups && outcomes ? Object.keys(tasks).sort() : []
  if (names !== declared.join()) {
    names = declared.join()
    $('names').replaceChildren(...declared.map(name => make('button',
      { type: 'button', class: 'chip', value: name, click() { filter = { name }; turnTo([]) } }, `groups of ${name} `, make('small'))))
  }
  for (const button of $('names').children) {
    setText(button.lastChild, describeWait(waits?.[button.value]))
    button.setAttribute('aria-pressed', `${button.value === filter.name}`)
  }
  $('held').hidden = !held
}

async function load() {
  const mount = $('mount').value, request = ++requests, { name } = filter
  try {
    const page = await db.call(`${mount}.tasks.${name ? 'groups' : 'list'}`, { ...filter, page: cursors.at(-1), limit: PAGE_ROWS }, STALE)
    if (request !== requests) return
    next = page.next || undefined
    shown = new Map(page.rows.map((/** @type {Row} */ row) => {
      const contents = JSON.stringify([mount, name, row])
      return [contents, shown.get(contents) ?? (name ? makeGroupRow(act, mount, name, row) : makeRow(mount, row))]
    }))
    // A busy group gets a new row every second, and its button must keep the focus.
    const focused = name && document.activeElement?.getAttribute('data-group')
    setChildren($('rows'), [...shown.values()])
    if (focused) $('rows').querySelector(`[data-group="${CSS.escape(focused)}"]`)?.focus({ preventScroll: true })
    setText($('key'), name ? 'Group' : 'Id')
    setText($('note'), shown.size > 0 || next ? `Page ${cursors.length + 1}` : `No ${filter.flows ? 'flows' : 'tasks'} to show.`)
    $('previous').disabled = cursors.length === 0
    $('next').disabled = next === undefined
    $('browser').hidden = false
  } catch (/** @type {any} */ refusal) {
    if (request !== requests) return
    if (refusal.code === 'DENIED') $('browser').hidden = true
    else current = ''
    setText($('note'), `Not up to date: ${refusal.code}: ${refusal.message}`)
  }
  $('denied').hidden = !$('browser').hidden
  $('release').hidden = $('browser').hidden
}

/** @param {unknown[]} wanted the new `cursors` */
function turnTo(wanted) {
  cursors = wanted
  if (filter.name && !counts[$('mount').value].tasks[filter.name]) filter = {}
  showCounts()
  $('next').disabled = true
  for (const id of ['outcome', 'advice']) setText($(id), '')
  return load()
}

/**
 * Call it once a second.
 * @param {{ id: number, applied: number, work?: Record<string, Counts>, service: { limits: { runtime: number } } }} status
 */
export async function showTasks({ id, applied, work, service }) {
  hasGroups = service.limits.runtime >= 10
  counts = work ?? {}
  const mounts = Object.keys(counts).sort(), chosen = $('mount').value
  $('section').hidden = mounts.length === 0
  if (mounts.join() !== [...$('mount').options].map(option => option.value).join()) {
    $('mount').replaceChildren(...mounts.map(mount => make('option', { selected: mount === chosen }, mount)))
    if (mounts.length > 0 && !mounts.includes(chosen)) return turnTo([])
  }
  if (mounts.length === 0) return
  if (filter.name && !counts[$('mount').value].tasks[filter.name]) return turnTo([]) // a deploy has removed it
  showCounts()
  // A refused token is not tried again, because each refusal would be listed among the refused requests.
  if ($('browser').hidden || current === `${id} ${applied}`) return
  current = `${id} ${applied}`
  await load()
}

$('filters').append(...filters.map(one => one.button))
$('mount').addEventListener('change', () => turnTo([]))
$('previous').addEventListener('click', () => turnTo(cursors.slice(0, -1)))
$('next').addEventListener('click', () => turnTo([...cursors, next]))
$('token').addEventListener('click', () => askForToken({ message: `Enter a token with the role deploy for ${$('mount').value}.` }))
$('release').addEventListener('click', () => act($('mount').value, 'release', `Hand the tasks of ${$('mount').value} to workers again?`))
