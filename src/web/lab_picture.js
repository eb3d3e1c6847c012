// The picture of the lab: nodes on a circle, their links, and the messages on their way. Each is a button.
import { draw, setText } from './dom.js'
import { roleOf, sayMessage, termClass } from './lab_words.js'

const WIDTH = 440, HEIGHT = 384, CIRCLE = 150, NODE = 27, RING = NODE + 5
const GAP = 21, SHOWN_MAX = 4 // between the messages of a way; how many of them are drawn
const LEAVE_MS = 350

function button(properties, use, ...children) {
  const keydown = event => {
    if (event.key !== 'Enter' && event.key !== ' ') return
    event.preventDefault()
    use(true)
  }
  // A message that moves is gone from under the pointer before a click ends.
  const pointer = properties.class.startsWith('message') ? 'pointerdown' : 'click'
  return draw('g', { ...properties, role: 'button', tabindex: 0, keydown, [pointer]: () => use(false) }, ...children)
}

const moveTo = (element, { x, y }) => { element.style.transform = `translate(${x.toFixed(1)}px, ${y.toFixed(1)}px)` }

// Returns the point at a distance from a towards b, and `aside` to the right.
function along(a, b, distance, aside = 0) {
  const length = Math.hypot(b.x - a.x, b.y - a.y), dx = (b.x - a.x) / length, dy = (b.y - a.y) / length
  return { x: a.x + dx * distance - dy * aside, y: a.y + dy * distance + dx * aside }
}

// -> [ classes, sign ]
function looksOf(message) {
  if (message.entries?.length > 0) return [`entries ${termClass(message.entries.at(-1))}`, message.entries.at(-1)]
  const yes = message.voteGranted ?? message.success
  if (yes !== undefined) return yes ? ['yes', '✓'] : ['no', '✕']
  return { AppendEntries: ['beat', '♥'], InstallSnapshot: ['asks', 'S'], TimeoutNow: ['asks', '!'] }[message.type] ?? ['asks', '?']
}

export class Picture {
  // on: { node(id, byKey), link(a, b), message(id, byKey) }
  constructor(figure, count, on) {
    const lowest = Math.max(...Array.from({ length: count }, (_, i) => -Math.cos(2 * Math.PI * i / count)))
    this.places = Array.from({ length: count }, (_, i) => ({ x: WIDTH / 2 + CIRCLE * Math.sin(2 * Math.PI * i / count),
      y: HEIGHT / 2 + CIRCLE * (1 - lowest) / 2 - CIRCLE * Math.cos(2 * Math.PI * i / count) }))
    Object.assign(this, { on, messages: new Map(), flying: draw('g') })
    this.nodes = this.places.map((place, i) => this.drawNode(i + 1, place))
    this.links = this.places.flatMap((_, a) => this.places.slice(a + 1).map((__, i) => this.drawLink(a + 1, a + i + 2)))
    const top = Math.min(0, this.places[0].y - 54)
    this.svg = draw('svg', { viewBox: `0 ${top} ${WIDTH} ${HEIGHT - 2 * top}`, role: 'group', 'aria-label': 'The cluster' },
      ...this.nodes.map(one => one.element), ...this.links.map(one => one.element), this.flying)
    figure.replaceChildren(this.svg)
  }

  drawNode(id, { x, y }) {
    const ring = draw('circle', { class: 'timer', r: RING, pathLength: 100, transform: 'rotate(-90)' })
    const term = draw('text', { class: 'term', y: 15 }), role = draw('text', { class: 'role', y: y < HEIGHT / 2 ? -RING - 8 : RING + 17 })
    const element = button({ class: 'node', id: `node-${id}`, transform: `translate(${x} ${y})` }, byKey => this.on.node(id, byKey),
      draw('circle', { class: 'halo', r: RING + 4 }), ring, draw('circle', { class: 'body', r: NODE }),
      draw('text', { class: 'id', y: 1 }, String(id)), term, role)
    return { element, ring, term, role }
  }

  drawLink(a, b) {
    const from = this.places[a - 1], to = this.places[b - 1], start = along(from, to, RING + 4), end = along(to, from, RING + 4)
    const line = name => draw('line', { class: name, x1: start.x, y1: start.y, x2: end.x, y2: end.y })
    // Links across the circle may meet in its middle.
    const middle = along(from, to, Math.hypot(to.x - from.x, to.y - from.y) * (2 * (b - a) === this.places.length ? 0.4 : 0.5))
    const sign = draw('text', { x: middle.x, y: middle.y + 5 }), title = draw('title')
    const element = button({ class: 'link', id: `link-${a}-${b}` }, () => this.on.link(a, b), title, line('reach'), line('wire'), sign)
    return { a, b, element, sign, title }
  }

  drawMessage(message) {
    const [looks, sign] = looksOf(message), label = `${message.type} from ${message.from} to ${message.to}: ${sayMessage(message)}`
    const from = this.places[message.from - 1], to = this.places[message.to - 1]
    const turn = Math.atan2(to.y - from.y, to.x - from.x) * 180 / Math.PI
    const element = button({ class: `message ${looks}`, 'aria-label': label }, byKey => this.on.message(message.id, byKey),
      draw('title', {}, label), draw('path', { d: 'M7 -6L16 0L7 6Z', transform: `rotate(${turn})` }),
      looks.startsWith('entries') ? draw('rect', { x: -9, y: -9, width: 18, height: 18, rx: 3 }) : draw('circle', { r: 9 }),
      draw('text', { y: 4 }, String(sign)))
    moveTo(element, along(from, to, NODE, 10))
    this.flying.append(element)
    return { element, to }
  }

  // Shows the view of a play. chosen: { node } or { message }, an id. hinted: the id of the element that the tour asks for.
  show(play, chosen, hinted) {
    const { view } = play
    for (const node of view.nodes) {
      const { element, term, role } = this.nodes[node.id - 1], word = roleOf(node)
      element.setAttribute('class', `node ${word.replace(' ', '-')}`)
      element.setAttribute('aria-label', `Node ${node.id}, ${word}, term ${node.term}`)
      element.setAttribute('aria-pressed', chosen.node === node.id)
      element.classList.toggle('hinted', element.id === hinted)
      setText(term, `term ${node.term}`)
      setText(role, word === 'leader' ? '★ leader' : word)
    }
    for (const { a, b, element, sign, title } of this.links) {
      const forth = view.nodes[a - 1].cut.includes(b), back = view.nodes[b - 1].cut.includes(a)
      element.classList.toggle('cut', forth || back)
      element.classList.toggle('hinted', element.id === hinted)
      setText(sign, forth && back ? '✕' : forth ? `${a}→${b} ✕` : back ? `${b}→${a} ✕` : '')
      setText(title, `${forth || back ? 'Heal' : 'Cut'} the link between ${a} and ${b}`)
    }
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
      this.nodes[node.id - 1].ring.setAttribute('stroke-dasharray', `${Math.min(100, Math.max(0, 50 * left / election)).toFixed(1)} 100`)
    }
    for (const message of this.shown) {
      const from = this.places[message.from - 1], to = this.places[message.to - 1]
      const count = Math.min(SHOWN_MAX, play.core.way(message.from, message.to).length)
      const room = Math.hypot(to.x - from.x, to.y - from.y) - 2 * (RING + 22), gap = Math.min(GAP, room / count)
      const part = Math.min(1, (now - message.sent) / (play.dueOf(message) - message.sent))
      const distance = RING + 22 + (count - message.place) * gap + part * (room - (count - 1) * gap)
      moveTo(this.messages.get(message.id).element, along(from, to, distance, 10))
    }
  }
}
