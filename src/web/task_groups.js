// Shows the groups of a task in the table of tasks.js, with the buttons that pause and resume them.
import { make } from './dom.js'
import { makeFields } from './flow_history.js'
import { lineOf } from './rows.js'

/** @typedef {(mount: string, action: string, question: string, ...args: unknown[]) => Promise<unknown>} Act */

/** @type {Record<string, string>} */
const WAITS = {
  paused: 'paused by an operator', running: "at the service's limit of running tasks", per_minute: "at the service's limit per minute",
}

export const describeWait = (reason = '') => WAITS[reason] ?? reason

/** @type {(act: Act, mount: string, name: string, group: string | undefined, paused?: boolean) => HTMLElement} */
export function makePauseButton(act, mount, name, group, paused) {
  const label = paused ? 'Resume' : 'Pause', args = group === undefined ? [name] : [name, group]
  const what = group === undefined ? `all tasks ${name}` : `the group ${lineOf(group)} of the task ${name}`
  const effect = paused ? "Other pauses and the service's own limits remain." : 'Running attempts continue.'
  const click = () => act(mount, label.toLowerCase(), `${label} ${what} of ${mount}? ${effect}`, ...args)
  return make('button', { type: 'button', 'aria-label': `${label} ${what}`, 'data-group': JSON.stringify(args), click }, label)
}

/** @type {(act: Act, mount: string, name: string, row: Record<string, any>) => HTMLElement} */
export function makeGroupRow(act, mount, name, { group, waits, paused, limits, ...counts }) {
  const fields = { ...counts, 'limit running': limits.running, 'limit per_minute': limits.per_minute }
  return make('tr', {}, make('th', { scope: 'row' }, group === undefined ? 'whole task' : make('code', {}, lineOf(group))),
    make('td', {}, name), make('td', {}, make('b', {}, paused ? 'paused' : waits ? 'limited' : 'active')),
    make('td', {}, waits && make('div', {}, `It is ${describeWait(waits)}.`),
      ...makeFields(fields, ['ready', 'running', 'limit running', 'limit per_minute'])),
    make('td', {}, makePauseButton(act, mount, name, group, paused)))
}
