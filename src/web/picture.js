// Draws a cluster as nodes on a circle with links between them. The lab and the viewer share this drawing, and picture.css.
import { draw, setText } from './dom.js'

export const NODE = 27, RING = NODE + 5 // radii

/** @typedef {{ x: number, y: number }} Point */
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

export class Picture {
  /**
   * @param {HTMLElement} figure
   * @param {number} count of nodes
   * @param {number} radius of the circle
   * @param {(places: Point[]) => number[]} frame returns the viewBox; the nodes are centred on the origin
   * @param {Handlers} [on] without handlers, nodes and links are not buttons
   * @param {{ prefix?: string, order?: number[] }} [options] of the elements' ids; the nodes' ids, clockwise from the top
   */
  constructor(figure, count, radius, frame, on, { prefix = '', order } = {}) {
    const angles = Array.from({ length: count }, (_, i) => 2 * Math.PI * (order?.indexOf(i + 1) ?? i) / count)
    const lowest = Math.max(...angles.map(one => -Math.cos(one)))
    this.on = on
    this.prefix = prefix
    this.places = angles.map(angle => ({ x: radius * Math.sin(angle), y: radius * ((1 - lowest) / 2 - Math.cos(angle)) }))
    this.nodes = this.places.map((place, i) => this.drawNode(i + 1, place))
    this.links = this.places.flatMap((_, a) => this.places.slice(a + 1).map((__, i) => this.drawLink(a + 1, a + i + 2)))
    this.svg = draw('svg', { viewBox: frame(this.places).join(' '), role: 'group', 'aria-label': 'The cluster' },
      ...this.links.map(one => one.element), ...this.nodes.map(one => one.element))
    figure.replaceChildren(this.svg)
  }

  /** @type {typeof button} */
  group(properties, use, ...children) {
    return this.on ? button(properties, use, ...children) : draw('g', properties, ...children)
  }

  /** @param {number} id @param {Point} place */
  drawNode(id, { x, y }) {
    const above = y < -1 // labels point away from the links
    const term = draw('text', { class: 'term', y: 15 }), role = draw('text', { class: 'role', y: above ? -RING - 8 : RING + 17 })
    const answer = draw('text', { class: 'answer', y: above ? -RING - 26 : RING + 38 })
    const element = this.group({ class: 'node', id: `${this.prefix}node-${id}`, transform: `translate(${x} ${y})` },
      byKey => this.on?.node(id, byKey), draw('circle', { class: 'halo', r: RING + 4 }), draw('circle', { class: 'body', r: NODE }),
      draw('text', { class: 'id', y: 1 }, String(id)), term, role, answer)
    return { element, term, role, answer }
  }

  /** @param {number} a @param {number} b */
  drawLink(a, b) {
    const from = this.places[a - 1], to = this.places[b - 1], start = along(from, to, RING + 4), end = along(to, from, RING + 4)
    const line = (/** @type {string} */ name) => draw('line', { class: name, x1: start.x, y1: start.y, x2: end.x, y2: end.y })
    // Links across the circle may meet in its middle.
    const middle = along(from, to, Math.hypot(to.x - from.x, to.y - from.y) * (Math.hypot(from.x + to.x, from.y + to.y) < 1 ? 0.4 : 0.5))
    const sign = draw('text', { x: middle.x, y: middle.y + 5 }), title = draw('title')
    const element = this.group({ class: 'link', id: `${this.prefix}link-${a}-${b}` }, () => this.on?.link(a, b),
      title, line('reach'), line('wire'), sign)
    return { a, b, element, sign, title }
  }

  /** @param {number} id @param {string} role @param {number} [term] */
  showNode(id, role, term) {
    const node = this.nodes[id - 1], inTerm = term === undefined ? '' : `term ${term}`
    node.element.setAttribute('class', `node ${role.replaceAll(' ', '-')}`)
    node.element.setAttribute('aria-label', [`Node ${id}`, role, inTerm].filter(Boolean).join(', '))
    setText(node.term, inTerm)
    setText(node.role, role === 'leader' ? '★ leader' : role)
    return node
  }

  /** @param {(from: number, to: number) => boolean} isCut */
  showLinks(isCut) {
    for (const { a, b, element, sign, title } of this.links) {
      const forth = isCut(a, b), back = isCut(b, a)
      element.classList.toggle('cut', forth || back)
      setText(sign, forth && back ? '✕' : forth ? `${a}→${b} ✕` : back ? `${b}→${a} ✕` : '')
      setText(title, `${!this.on ? 'The' : forth || back ? 'Reconnect the' : 'Cut the'} link between ${a} and ${b}`)
    }
  }
}
