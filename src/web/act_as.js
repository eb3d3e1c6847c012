// On dev's page, chooses who calls through the forms: the operator, a guest, or one of dev's users. The rest of the page stays the operator's.
import { clientWith, db } from './connection.js'
import { make, setText } from './dom.js'

/** @typedef {{ name: string, role?: string, credential?: string }} Identity */
/** @typedef {'guests' | 'users' | { role: string }} Rule */

const ACCESS_KEYS_MAX = 9

/** @type {Identity} */ const operator = { name: 'operator' }
/** @type {Identity} */ const guest = { name: 'guest' }
/** @type {Map<Identity, HTMLElement>} */ const buttons = new Map()
const note = make('small', { role: 'status' })
let chosen = operator
let clicked = operator // differs from `chosen` while a guest's credential is on its way
let storageKey = '' // names the cluster, because the next run of dev at this port knows neither the guest nor the users

export const chooser = make('div', { id: 'act-as', class: 'bar', role: 'group', 'aria-label': 'Act as', hidden: true })

/** Returns the chosen caller's client at the chosen node. */
export const actingClient = () => chosen.credential ? clientWith(chosen.credential) : db

/** Returns what an answer says about its caller. */
export const actingNote = () => chooser.hidden ? '' : `, as ${chosen.name}`

/**
 * Returns what the author can do about a refusal that is worded for end users, or ''.
 * @type {(refusal: { code: string, message: string }, offer: { allow?: Rule }) => string}
 */
export function actingHint({ code, message }, { allow }) {
  if (!chosen.credential) return ''
  if (code === 'DENIED' && !allow) return 'This function has no `allow`, so only the operator may call it.'
  return message.endsWith('only its operators can see why') ? 'The log has the cause.' : ''
}

/** @param {Identity} identity */
function choose(identity) {
  chosen = identity
  for (const [one, button] of buttons) button.setAttribute('aria-pressed', String(one === identity))
  setText(note, '')
  dispatchEvent(new Event('clientchange'))
}

/** @param {Identity} identity */
async function click(identity) {
  clicked = identity
  try {
    if (identity === guest && !guest.credential) {
      const { token } = await db.call('tidelock.guest')
      guest.credential ??= token
    }
    if (clicked !== identity) return
    sessionStorage.setItem(storageKey, JSON.stringify({ credential: identity.credential, guest: guest.credential }))
    choose(identity)
  } catch (refusal) {
    setText(note, `Cannot act as a guest: ${/** @type {Error} */ (refusal).message}`)
  }
}

/** @param {Identity} identity */
function addButton(identity) {
  const accesskey = buttons.size < ACCESS_KEYS_MAX && buttons.size + 1
  // An access key would move the focus to a button, but not to a span, whose click reaches the button too.
  const label = make('span', { accesskey }, identity.role ? `${identity.name} (${identity.role})` : identity.name)
  const title = accesskey && `Access key ${accesskey}`
  buttons.set(identity, make('button', { type: 'button', class: 'chip', title, click: () => click(identity) }, label))
}

/**
 * Shows the choice once dev has made its users. Only dev serves them, and only dev shows this page in a frame (lua/cli/dev_page.lua).
 * @param {string} cluster its id
 */
export async function offerIdentities(cluster) {
  if (!frameElement || !chooser.hidden) return
  const answer = await fetch('users.json').catch(() => undefined)
  if (!answer?.ok) return
  /** @type {Identity[]} */
  const identities = [operator, guest, ...await answer.json()]
  if (!chooser.hidden) return // a later round of main.js was faster
  identities.forEach(addButton)
  chooser.append('Act as', ...buttons.values(), note)
  chooser.hidden = false
  storageKey = `tidelock_act_as ${cluster}`
  const stored = JSON.parse(sessionStorage.getItem(storageKey) ?? '{}')
  guest.credential = stored.guest
  choose(identities.find(one => one.credential === stored.credential) ?? operator)
}

/**
 * Until somebody chooses, acts as the first user whom a function admits, because the operator has no `ctx.user`.
 * @param {(Rule | undefined)[]} rules the `allow` of each function
 */
export function chooseDefault(rules) {
  if (chooser.hidden || sessionStorage.getItem(storageKey)) return
  const users = [...buttons.keys()].filter(one => one !== operator && one !== guest)
  const first = users.find(user => rules.some(rule => typeof rule === 'object' ? rule.role === user.role : rule)) ?? operator
  if (first !== chosen) choose(first)
}
