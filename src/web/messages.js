// Shows the messages between the nodes of a simulated cluster at one moment, with the signs and sentences of the lab.
import { draw, make } from './dom.js'
import { drawMessage, placeMessage } from './lab_picture.js'
import { sayMessage, sayReason } from './lab_words.js'
import { hideOverlaps } from './overlaps.js'

export const SLOW = 0.25 // at higher speeds, messages would only flicker
const KEPT_MAX = 5000, SENT_MAX = 500, LISTED = 8
const DRAWN_MAX = 2 // in one direction of a link
const ASIDE = 22, WAITING = 0.2 // a message keeps off a link's label: to its side, and at this part of its way while time stands still
const TYPES = ['VoteReply', 'PreVoteReply', 'RequestVote', 'PreVote', 'TimeoutNow', 'InstallSnapshot', 'AppendEntries', 'AppendReply']

/** @typedef {import('./scene.js').Line} Line */
/** @typedef {import('./scene.js').Scene} Scene */
/**
 * @typedef {object} Message with the fields that the lab draws
 * @property {string} type
 * @property {number} from
 * @property {number} to
 * @property {string} text
 * @property {number} count of equal messages in a row
 * @property {number} part of its way that it has travelled
 * @property {boolean} [held]
 * @property {boolean} [success]
 * @property {number[]} entries their terms; only the last one is known
 */

/** @type {WeakMap<Element, Node[]>} copies of what was drawn last, before hideOverlaps has changed it */
const drawn = new WeakMap()

/** @param {Line} line of kind `refusal` */
export const sayRefusal = ({ node, candidate, message, why }) =>
  `node ${node} refuses node ${candidate} its ${message === 'PreVote' ? 'pre-vote' : 'vote'}: ${sayReason(String(why))}`

/** Folds the lines about messages. */
export class Messages {
  /** @type {Line[]} a sample of the latest */ sent = []
  /** @type {Message[]} all that had not arrived at `stillAt` */ pending = []
  /** @type {Map<string, string>} why a request was last refused, by the type and the nodes of its reply */ reasons = new Map()
  stillAt = NaN

  /** @param {Line} line */
  add(line) {
    if (line.kind === 'message' && this.sent.push(line) > SENT_MAX) this.sent.shift()
    if (line.kind === 'still') Object.assign(this, { stillAt: line.at, pending: [] })
    if (line.kind === 'pending' && TYPES.includes(line.message) && this.pending.length < KEPT_MAX) this.addPending(line)
    if (line.kind !== 'refusal') return
    const reply = line.message === 'PreVote' ? 'PreVoteReply' : 'VoteReply'
    this.reasons.set(`${reply} ${line.node} ${line.candidate}`, sayReason(String(line.why)))
  }

  /** @param {Line} line */
  addPending(line) {
    const { node: from, to, message: type, held } = line, entries = Array(line.entries ?? 0).fill(line.entryTerm, -1)
    const reason = line.voteGranted === false && this.reasons.get(`${type} ${from} ${to}`)
    const text = `“${sayMessage({ ...line, type, entries })}”${reason ? ` Reason: ${reason}.` : ''}`
    const last = this.pending.at(-1)
    if (last && last.from === from && last.to === to && last.held === held && last.text === text) last.count++
    else this.pending.push({ ...line, type, from, to, entries, text, count: 1, part: WAITING })
  }

  /** Whether the recording has all messages of this moment. The clocks of two clusters can differ by 1 ms. @param {number} now */
  isStill(now) {
    return Math.abs(now - this.stillAt) <= 1
  }

  /** Returns the messages of a moment; those of one link in the order of their arrival. @param {number} now @returns {Message[]} */
  at(now) {
    if (this.isStill(now)) return this.pending
    return this.sent.filter(({ at, arrives }) => at <= now && now < arrives).map(({ at, arrives, node, to, type, entries, term, success }) =>
      ({ type, from: node, to, success, entries: entries > 0 ? [term] : [], text: '', count: 1, part: (now - at) / (arrives - at) }))
  }
}

/** @param {Scene} scene @param {number} now */
const messagesOf = (scene, now) => scene.messages.at(now).filter(({ from, to }) => scene.nodes[from - 1] && scene.nodes[to - 1]?.running
  && !scene.isCut(from, to))

/** @param {Message} message */
const titleOf = ({ type, from, to, count, held }) => `${from} → ${to} ${type}${count > 1 ? ` × ${count}` : ''}${held ? ', held' : ''}`

/** Replaces children only after a change, so that a tooltip can open. @param {Element} parent @param {Element[]} children */
function update(parent, children) {
  const before = drawn.get(parent) ?? []
  if (children.length === before.length && children.every((child, i) => child.isEqualNode(before[i]))) return false
  drawn.set(parent, children.map(child => child.cloneNode(true)))
  parent.replaceChildren(...children)
  return true
}

/** @param {Scene} scene @param {import('./picture.js').Picture} picture @param {number} [now] without it, none */
export function showMessages(scene, { svg, places, zoom }, now = NaN) {
  const layer = svg.querySelector('.flying') ?? svg.appendChild(draw('g', { class: 'flying' }))
  const messages = messagesOf(scene, now).filter(({ from, to }) => places[from - 1] && places[to - 1])
  const hasChanged = update(layer, messages.flatMap(message => {
    const link = messages.filter(one => one.from === message.from && one.to === message.to).slice(0, DRAWN_MAX)
    if (!link.includes(message)) return []
    const from = places[message.from - 1], to = places[message.to - 1]
    const element = drawMessage(message, from, to, `${titleOf(message)} ${message.text}`, undefined)
    placeMessage(element, from, to, link.indexOf(message) + 1, link.length, message.part, ASIDE, zoom)
    return [element]
  }))
  if (hasChanged) hideOverlaps(svg)
}

/** Lists what the messages say while time stands still, those of elections first. @param {HTMLElement} list @param {Scene} scene */
export function listMessages(list, scene, now = NaN) {
  const messages = scene.messages.isStill(now) ? messagesOf(scene, now) : []
  messages.sort((a, b) => TYPES.indexOf(a.type) - TYPES.indexOf(b.type))
  const isRoutine = (/** @type {Message} */ one) => one.type === 'AppendEntries' ? one.entries.length === 0 : one.success
  list.classList.toggle('routine', messages.every(message => !message.held && isRoutine(message)))
  update(list, messages.slice(0, LISTED).map(message => make('li', {}, make('span', {}, make('b', {}, titleOf(message)), ' ', message.text))))
}
