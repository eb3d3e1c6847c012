// Draws a cluster as nodes on an ellipse with links between them. The lab and the viewer share this drawing, and picture.css.
import { draw, setText } from './dom.js'
import { widthOf } from './text_width.js'

export const NODE = 27, RING = NODE + 5 // radii
const REACH = 64 // how far a badge extends outwards from the centre of its node
const SIGN_SIZE = 12, SIGN_SHIFTS = [0, 0.1, -0.1, 0.2, -0.2, 0.3, -0.3] // of a link's sign: its font, and its moves, in lengths of the link
export const LANE = 6 // from the middle of a link to the arrow of each direction

/** @typedef {{ x: number, y: number }} Point */
/** @typedef {Point & { halfX: number, halfY: number }} Area a rectangle, by its centre and half of its size */
/** @typedef {{ id: number, role: string, term?: number, voted?: number, quorums: (number[] | undefined)[] }} Shown a node; `voted` is its
 *   vote in that term, and as a candidate it needs a majority of each of the `quorums`: the old voters, if any, and the new ones */
/** @typedef {{ node: (id: number, byKey: boolean, cluster?: number) => void,
 *   link: (a: number, b: number, cluster?: number) => void }} Handlers */

/**
 * Returns a group that works as a button, for the mouse and for the keyboard.
 * @param {Record<string, string>} properties
 * @param {(byKey: boolean) => void} use
 * @param {...SVGElement} children
 */
export function button(properties, use, ...children) {
  const keydown = (/** @type {KeyboardEvent} */ event) => {
    if (event.key !== 'Enter' && event.key !== ' ') return
    event.preventDefault()
    use(true)
  }
  // A moving message leaves the pointer before a click ends.
  const pointer = properties.class.startsWith('message') ? 'pointerdown' : 'click'
  return draw('g', { ...properties, role: 'button', tabindex: 0, keydown, [pointer]: () => use(false) }, ...children)
}

/**
 * Returns the point at `distance` from a towards b, and `aside` to the right.
 * @param {Point} a
 * @param {Point} b
 * @param {number} distance
 */
export function along(a, b, distance, aside = 0) {
  const length = Math.hypot(b.x - a.x, b.y - a.y), dx = (b.x - a.x) / length, dy = (b.y - a.y) / length
  return { x: a.x + dx * distance - dy * aside, y: a.y + dy * distance + dx * aside }
}

/** Returns the CSS class for the words that describe a node. @param {string} role */
export const classOfRole = role => role === 'paused leader' ? 'paused' : role.replaceAll(' ', '-')

/** @param {Point} point */
export const pointText = ({ x, y }) => `${x} ${y}`

/** Returns the path of an arrow's head that ends `distance` before `to`. @param {Point} to @param {Point} from @param {number} distance */
export const arrowHead = (to, from, distance) =>
  `M${[[9, 4], [0, 0], [9, -4]].map(([back, aside]) => pointText(along(to, from, distance + back, aside))).join('L')}`

/** @param {Area} one @param {Area} other */
const overlap = (one, other) => Math.abs(one.x - other.x) < one.halfX + other.halfX && Math.abs(one.y - other.y) < one.halfY + other.halfY

/** Tells whether the line between two points comes closer to an area than `margin`. @param {Point[]} ends @param {Area} area */
function crosses([from, to], area, margin = 0) {
  const dx = to.x - from.x, dy = to.y - from.y
  const bounds = { x: from.x + dx / 2, y: from.y + dy / 2, halfX: Math.abs(dx) / 2 + margin, halfY: Math.abs(dy) / 2 + margin }
  const across = Math.abs(dx * (area.y - from.y) - dy * (area.x - from.x))
  return overlap(bounds, area) && across < area.halfX * Math.abs(dy) + area.halfY * Math.abs(dx) + margin * Math.hypot(dx, dy)
}

export class Picture {
  /**
   * @param {HTMLElement} figure
   * @param {number} count of nodes
   * @param {Point} radii of the ellipse
   * @param {(places: Point[]) => number[]} frame returns the viewBox; the nodes are centred on the origin
   * @param {Handlers} [on] without handlers, nodes and links are not buttons
   * @param {{ prefix?: string, order?: number[] }} [options] of the elements' ids; the nodes' ids, clockwise from the top
   */
  constructor(figure, count, radii, frame, on, { prefix = '', order } = {}) {
    const angles = Array.from({ length: count }, (_, i) => 2 * Math.PI * (order?.indexOf(i + 1) ?? i) / count)
    const lowest = Math.max(...angles.map(one => -Math.cos(one)))
    this.on = on
    this.prefix = prefix
    this.places = angles.map(angle => ({ x: radii.x * Math.sin(angle), y: radii.y * ((1 - lowest) / 2 - Math.cos(angle)) }))
    this.nodes = this.places.map((place, i) => this.drawNode(i + 1, place))
    this.links = this.places.flatMap((_, a) => this.places.slice(a + 1).map((__, i) => this.drawLink(a + 1, a + i + 2)))
    this.sets = draw('g', { class: 'sets' })
    this.votes = draw('g', { class: 'votes' })
    this.svg = draw('svg', { viewBox: frame(this.places).join(' '), role: 'group', 'aria-label': 'The cluster' },
      this.sets, ...this.links.map(one => one.element), this.votes, ...this.nodes.map(one => one.element))
    figure.replaceChildren(this.svg)
  }

  /** How much larger than in the lab the small texts are. */
  get zoom() { return 1 }

  /** Where the badges of the whole cluster begin. */
  get corner() {
    return { x: Math.min(-60, ...this.places.map(place => place.x)) - REACH + 2, y: Math.min(...this.places.map(place => place.y)) - RING - 2 }
  }

  /** Returns where a node has neither labels nor links, and in which directions that room extends. @param {Point} place */
  sideOf({ x, y }) {
    if (Math.abs(x) < 1) return { corner: { x: x + RING + 6, y: y + NODE }, right: 1, down: -1 }
    const outwards = Math.sign(x), down = y < -1 ? 1 : -1
    return { corner: { x: x + outwards * REACH, y: y + down * RING }, right: -outwards, down }
  }

  /** @type {typeof button} */
  group(properties, use, ...children) {
    return this.on ? button(properties, use, ...children) : draw('g', properties, ...children)
  }

  /** @param {number} id @param {Point} place */
  drawLabels(id, { y }) {
    const above = y < -1 // labels point away from the links
    const term = draw('text', { class: 'term', y: 15 }), role = draw('text', { class: 'role', y: above ? -RING - 8 : RING + 17 })
    return { term, role, texts: [draw('text', { class: 'id', y: 1 }, String(id)), term, role] }
  }

  /** A screen reader names a node by its visible texts. @param {number} id @param {Point} place */
  drawNode(id, { x, y }) {
    const { term, role, texts } = this.drawLabels(id, { x, y })
    const timer = draw('circle', { class: 'timer', r: RING, pathLength: 100, transform: 'rotate(-90)', 'stroke-dasharray': '0 100' })
    const element = this.group({ class: 'node', id: `${this.prefix}node-${id}`, transform: `translate(${x} ${y})` },
      byKey => this.on?.node(id, byKey), draw('circle', { class: 'halo', r: RING + 4 }),
      draw('circle', { class: 'body', r: NODE, role: 'img', 'aria-label': 'Node' }), timer, ...texts)
    return { element, term, role, timer }
  }

  /** @param {number} a @param {number} b */
  drawLink(a, b) {
    const from = this.places[a - 1], to = this.places[b - 1], start = along(from, to, RING + 4), end = along(to, from, RING + 4)
    const line = (/** @type {string} */ name) => draw('line', { class: name, x1: start.x, y1: start.y, x2: end.x, y2: end.y })
    // Links across the circle may meet in its middle.
    const middle = along(from, to, Math.hypot(to.x - from.x, to.y - from.y) * (Math.hypot(from.x + to.x, from.y + to.y) < 1 ? 0.4 : 0.5))
    const sign = draw('text', { x: middle.x, y: middle.y + 5 * this.zoom }), title = draw('title'), lanes = draw('g')
    const element = this.group({ class: 'link', id: `${this.prefix}link-${a}-${b}` }, () => this.on?.link(a, b),
      title, line('reach'), line('wire'), lanes, sign)
    return { a, b, element, sign, title, lanes, middle, ends: [from, to] }
  }

  /**
   * Returns the places for a link's sign, the best first. If the link has an arrow for each direction, they lie beside it, clear of all
   * links with a fault and of as many others as possible.
   * @param {ReturnType<Picture['drawLink']>} link @returns {Area[]}
   */
  placesForSign({ sign, middle, lanes, ends: [from, to] }) {
    const size = SIGN_SIZE * this.zoom, halfX = widthOf(sign.textContent, size) / 2 + 2, halfY = 0.6 * size
    const length = Math.hypot(to.x - from.x, to.y - from.y)
    const at = (/** @type {number} */ aside) => SIGN_SHIFTS.map(shift => ({ ...along(middle, to, shift * length, aside), halfX, halfY }))
    if (!lanes.firstChild) return at(0)
    const clear = LANE + 1 + (halfX * Math.abs(to.y - from.y) + halfY * Math.abs(to.x - from.x)) / length
    const outwards = from.x * to.y > from.y * to.x ? -clear : clear
    const crossed = (/** @type {Area} */ area) => this.links.filter(link => crosses(link.ends, area)).length
    return [...at(outwards), ...at(-outwards)]
      .filter(area => !this.links.some(link => link.sign.textContent && crosses(link.ends, area, LANE)))
      .filter(area => !this.places.some(node => overlap({ ...node, halfX: NODE, halfY: NODE }, area)))
      .sort((one, other) => crossed(one) - crossed(other))
  }

  /** Moves each sign to where it covers no other. Without such a place, the link's own looks must do. */
  placeSigns() {
    /** @type {Area[]} */ const taken = []
    for (const link of this.links.filter(one => one.sign.textContent)) {
      const { sign, middle } = link, [best, ...others] = this.placesForSign(link).filter(area => !taken.some(one => overlap(one, area)))
      sign.style.display = best ? '' : 'none'
      if (!best) continue
      taken.push(best)
      sign.setAttribute('transform', `translate(${best.x - middle.x} ${best.y - middle.y})`)
      sign.dataset.moves = JSON.stringify(others.map(({ x, y }) => ({ x: x - best.x, y: y - best.y })))
    }
  }

  /** Shows roles and terms, and the votes for each candidate: as arrows, and as a tally. @param {Shown[]} nodes */
  showNodes(nodes) {
    const votesFor = (/** @type {Shown} */ { id, role, term }) =>
      nodes.filter(one => role === 'candidate' && one.voted === id && one.term === term)
    for (const node of nodes) this.showNode(node, votesFor(node).length)
    this.votes.replaceChildren(...nodes.flatMap(node => votesFor(node).filter(voter => voter !== node).map(voter => {
      const from = this.places[voter.id - 1], to = this.places[node.id - 1]
      const inwards = from.x * to.y > from.y * to.x ? 17 : -17 // the labels of the nodes are outside
      return draw('g', { role: 'img', 'aria-label': `Node ${voter.id} has voted for node ${node.id}` },
        draw('path', { d: `M${pointText(along(from, to, RING + 3))}L${pointText(along(to, from, RING + 3))}${arrowHead(to, from, RING + 3)}` }),
        draw('text', { ...along(from, to, Math.hypot(to.x - from.x, to.y - from.y) / 2, inwards), dy: 3 * this.zoom }, 'vote'))
    })))
  }

  /** The longest timer, of twice the election timeout, fills the ring. @param {number} id @param {number} left in election timeouts */
  showTimer(id, left) {
    this.nodes[id - 1].timer.setAttribute('stroke-dasharray', `${Math.min(100, Math.max(0, 50 * left)).toFixed(1)} 100`)
  }

  /** Encloses each set of voters of a joint configuration. @param {number[][]} [sets] the old and the new ids */
  showJoint(sets = []) {
    const [left, top, width] = this.svg.getAttribute('viewBox').split(' ').map(Number)
    const ages = ['old', 'new']
    const areas = sets.map((ids, i) => {
      const around = ids.flatMap(id => this.places[id - 1] ?? []).sort((a, b) => Math.atan2(a.y, a.x) - Math.atan2(b.y, b.x))
      return draw('path', { class: ages[i], d: around.length > 0 && `M${around.map(pointText).join('L')}Z` })
    })
    const names = sets.map((ids, i) =>
      draw('text', { class: ages[i], x: left + width - 2, y: top + (15 + 16 * i) * this.zoom }, `${ages[i]} voters ${ids.join(' ')}`))
    this.sets.replaceChildren(...areas, draw('g', { class: 'voters' }, ...names)) // one name alone would mislead, so they are a group
  }

  /** @param {Shown} node @param {number} votes */
  showNode({ id, role, term, quorums }, votes) {
    const node = this.nodes[id - 1], inTerm = term === undefined ? '' : `term ${term}`
    const [old, current] = quorums.map(ids => ids?.length && Math.floor(ids.length / 2) + 1)
    const needed = old ? `, needs ${old} old and ${current} new` : current ? `, needs ${current}` : ''
    const tally = votes > 0 ? `${votes} vote${votes > 1 ? 's' : ''}${needed}` : ''
    node.element.setAttribute('class', `node ${classOfRole(role)}`)
    setText(node.term, inTerm)
    setText(node.role, role === 'leader' ? '★ leader' : tally || role)
  }

  /**
   * @param {ReturnType<Picture['drawLink']>} link @param {string | undefined} looks of its worst fault @param {string} text
   * @param {SVGElement[]} arrows replace the wire if its directions differ
   */
  showLink({ a, b, element, sign, title, lanes }, looks, text, arrows) {
    for (const name of ['cut', 'held', 'slow-link']) element.classList.toggle(name, name === looks)
    // An unchanged element stays, so that a click on it is not lost.
    if (sign.textContent !== text) lanes.replaceChildren(...arrows)
    setText(sign, text)
    setText(title, `${!this.on ? 'The' : looks === 'cut' ? 'Reconnect the' : 'Cut the'} link between ${a} and ${b}`)
  }
}
