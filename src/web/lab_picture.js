// The picture of the lab: the shared picture of a cluster, with the messages in flight.
import { draw } from './dom.js'
import { showFaults } from './faults.js'
import { roleOf, sayMessage, termClass } from './lab_words.js'
import { along, button, NODE, Picture, RING } from './picture.js'

const WIDTH = 440, HEIGHT = 384, CIRCLE = 150
const SHOWN_MAX = 4 // messages that are drawn in one direction of a link
const GAP = 21 // between them
const LEAVE_MS = 350

const moveTo = (element, { x, y }) => { element.style.transform = `translate(${x.toFixed(1)}px, ${y.toFixed(1)}px)` }

function frame(places) {
  const top = Math.min(-HEIGHT / 2, places[0].y - 54)
  return [-WIDTH / 2, top, WIDTH, -2 * top]
}

// -> [ classes, sign ]
function looksOf(message) {
  if (message.entries?.length > 0) return [`entries ${termClass(message.entries.at(-1))}`, message.entries.at(-1)]
  const yes = message.voteGranted ?? message.success
  if (message.type.endsWith('Reply')) return yes ? ['yes', '✓'] : ['no', '✕']
  return { AppendEntries: ['beat', '♥'], InstallSnapshot: ['asks', 'S'], TimeoutNow: ['asks', '!'] }[message.type] ?? ['asks', '?']
}

// Draws a message that points from one place to another. With use(byKey), it is a button. The viewer shares it (messages.js).
export function drawMessage(message, from, to, label, use) {
  const [looks, sign] = looksOf(message), turn = Math.atan2(to.y - from.y, to.x - from.x) * 180 / Math.PI
  const properties = { class: `message ${looks}`, 'aria-label': label }
  const parts = [draw('title', {}, label), draw('path', { d: 'M7 -6L16 0L7 6Z', transform: `rotate(${turn})` }),
    looks.startsWith('entries') ? draw('rect', { x: -9, y: -9, width: 18, height: 18, rx: 3 }) : draw('circle', { r: 9 }),
    draw('text', { y: 4 }, String(sign))]
  return use ? button(properties, use, ...parts) : draw('g', properties, ...parts)
}

/**
 * Moves a message to its place among the `count` on a link, from 1 for the first to arrive. `part` of its travel time has passed.
 * @param {SVGElement} element @param {import('./picture.js').Point} from @param {import('./picture.js').Point} to
 * @param {number} place @param {number} count @param {number} part
 */
export function placeMessage(element, from, to, place, count, part, aside = 10, zoom = 1) {
  const length = Math.hypot(to.x - from.x, to.y - from.y), margin = RING + Math.min(22, length / 12)
  const room = length - 2 * margin, gap = Math.min(GAP * zoom, room / count)
  moveTo(element, along(from, to, margin + (count - place) * gap + part * (room - (count - 1) * gap), aside))
}

export class LabPicture extends Picture {
  // on: { node(id, byKey), link(a, b), message(id, byKey) }
  constructor(figure, count, on) {
    super(figure, count, { x: CIRCLE, y: CIRCLE }, frame, on)
    this.messages = new Map()
    this.flying = this.svg.appendChild(draw('g'))
  }

  drawMessage(message) {
    const label = `${message.type} from ${message.from} to ${message.to}: ${sayMessage(message)}`
    const from = this.places[message.from - 1], to = this.places[message.to - 1]
    const element = drawMessage(message, from, to, label, byKey => this.on.message(message.id, byKey))
    moveTo(element, along(from, to, NODE, 10))
    this.flying.append(element)
    return { element, to }
  }

  // Shows the view of a play. chosen: { node } or { message }, an id. hinted: the id of the element that the tour asks for.
  show(play, chosen, hinted) {
    const { view } = play
    const joint = view.nodes.find(node => node.oldVoters?.length > 0)
    this.showNodes(view.nodes.map(node => ({ ...node, role: roleOf(node), quorums: [node.oldVoters, node.voters] })))
    this.showJoint(joint && [joint.oldVoters, joint.voters])
    this.nodes.forEach(({ element }, i) => element.setAttribute('aria-pressed', chosen.node === i + 1))
    const marks = view.nodes.flatMap(({ id, diskHeld, entriesHeld }) =>
      [diskHeld && 'disk held', entriesHeld && 'entries held'].filter(Boolean).map(mark => ({ mark, node: id })))
    showFaults(this, (from, to) => view.nodes[from - 1].cut.includes(to), [], marks)
    for (const { element } of [...this.nodes, ...this.links]) element.classList.toggle('hinted', element.id === hinted)
    this.showMessages(play, chosen)
  }

  showMessages({ view, core }, chosen) {
    this.shown = view.messages.filter(message => message.place <= SHOWN_MAX)
    const ids = new Set(this.shown.map(message => message.id))
    for (const [id, { element, to }] of this.messages) {
      if (ids.has(id)) continue
      this.messages.delete(id)
      if (core.arrived.has(id)) moveTo(element, to)
      element.classList.add('gone')
      element.removeAttribute('tabindex')
      setTimeout(() => element.remove(), LEAVE_MS)
    }
    core.arrived.clear()
    for (const message of this.shown) {
      if (!this.messages.has(message.id)) this.messages.set(message.id, this.drawMessage(message))
      this.messages.get(message.id).element.setAttribute('aria-pressed', chosen.message === message.id)
    }
    this.flying.getBoundingClientRect() // the browser notes where new messages are, so that they glide from there
  }

  // Takes all messages away at once: after a step back their ids may mean others.
  forget() {
    this.messages.clear()
    this.flying.replaceChildren()
  }

  // Moves timers and messages to where they are at `now`, which is not before the cores' time.
  move(play, now) {
    const election = play.core.options.election_timeout_ms
    for (const node of play.view.nodes) {
      const left = node.role === 'leader' || node.wakeIn === undefined ? 0 : node.wakeIn - (now - play.core.now)
      this.showTimer(node.id, left / election)
    }
    for (const message of this.shown) {
      const from = this.places[message.from - 1], to = this.places[message.to - 1]
      const count = Math.min(SHOWN_MAX, play.core.way(message.from, message.to).length)
      const part = Math.min(1, (now - message.sent) / (play.dueOf(message) - message.sent))
      placeMessage(this.messages.get(message.id).element, from, to, message.place, count, part)
    }
  }
}
