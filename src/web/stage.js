// The picture of a cluster for an audience. All its texts have one size, and the nodes spread over the room that is left.
import { draw, remPixels, setText } from './dom.js'
import { Picture, RING } from './picture.js'
import { shortenTo } from './text_width.js'

export const TEXT = 20, LINE = 24 // in the picture's units, as in stage.css
const REACH = { role: 90, label: 145, side: 205 } // from a node's centre to the end of its role, of that with the term, and of a badge or zone
const SCALE_MAX = 1.6
export const TYPE = { small: 0.875, focused: 1.25 } // in rem, as --small in viewer.css and focus.css
const FLATNESS_MAX = 4.8, STEEPNESS_MAX = 1.1 // of the ellipse

/** @typedef {import('./picture.js').Point} Point */
/**
 * @typedef {object} Needs
 * @property {number} count of nodes
 * @property {number} answerWidth of the widest answer; 0: the nodes have none
 * @property {boolean} hasSides there are badges or zones
 * @property {Point & { leastY: number }} cards the size of the callers' cards together
 * @property {number} least the type in rem, unless the picture does not fit with it
 */
/**
 * @typedef {object} Layout
 * @property {Point} radii
 * @property {number[]} frame
 * @property {number} answerRoom the width that an answer may have
 * @property {number} cardsLeft
 */

/** @param {number} value @param {number} least @param {number} most */
const clamp = (value, least, most) => Math.max(least, Math.min(value, most))

/** Returns the nodes' extent, in radii. @param {number} count */
function spanOf(count) {
  const angles = Array.from({ length: count }, (_, i) => 2 * Math.PI * i / count)
  return { x: 2 * Math.max(...angles.map(Math.sin)), y: 1 - Math.min(...angles.map(Math.cos)) }
}

/** Returns the scale at which the texts have a size. @param {number} rem */
const scaleOf = rem => rem * 16 / TEXT

/** Returns what the nodes and their labels need, in the picture's units. @param {Needs} needs */
function measureNodes({ count, answerWidth, hasSides }) {
  const span = spanOf(count)
  const reach = Math.max(hasSides ? REACH.side : REACH.label, answerWidth / 2 + 4)
  const marginY = RING + 4 + LINE * (answerWidth ? 2 : 1)
  const apart = count > 2 && count % 2 === 1 ? 2 * Math.sin(Math.PI / count) : 2 // the two lowest nodes, in radii; their labels are level
  const tightRadii = { x: Math.max(90, 30 * count), y: Math.max(50, 11 * count) }
  const pleasantRadii = { x: Math.max(45 * count, (answerWidth + TEXT) / apart), y: Math.max(90, 20 * count) }
  const extentOf = (/** @type {Point} */ radii, /** @type {number} */ marginX) =>
    ({ x: span.x * radii.x + 2 * marginX, y: span.y * radii.y + 2 * marginY })
  return { span, reach, marginY, apart, tightRadii,
    smallest: extentOf(tightRadii, REACH.role), pleasant: extentOf(pleasantRadii, reach) }
}

/** @typedef {ReturnType<typeof measureNodes>} Measures */

/** Returns the largest scale at which an extent fits. @param {Point} room @param {Point} extent */
const scaleToFit = (room, extent) => Math.min(room.x / extent.x, room.y / extent.y)

/** @param {Point} room @param {Measures} nodes @param {Needs} needs */
function chooseScale(room, { smallest, pleasant }, { cards, least }) {
  const wanted = scaleToFit(room, { x: pleasant.x + cards.x, y: Math.max(pleasant.y, cards.y) })
  const most = scaleToFit(room, { x: smallest.x + cards.x, y: Math.max(smallest.y, cards.leastY) })
  return Math.min(clamp(wanted, scaleOf(least), SCALE_MAX), most) || 1 // a hidden figure has no size
}

/** Spreads the nodes over an area. @param {Point} area @param {Measures} nodes */
function spread(area, { span, reach, marginY, tightRadii }) {
  const spare = (area.x - span.x * tightRadii.x) / 2
  const marginX = Math.min(reach, spare < REACH.label ? (spare + REACH.role) / 2 : spare) // in a narrow area, the lowest labels would touch
  const widest = (area.x - 2 * marginX) / Math.max(span.x, 1)
  const highest = (area.y - 2 * marginY) / Math.max(span.y, 1)
  const x = Math.floor(clamp(widest, tightRadii.x, highest * FLATNESS_MAX))
  const y = Math.floor(clamp(highest, tightRadii.y, widest * STEEPNESS_MAX))
  return { radii: { x, y }, marginX }
}

/**
 * Plans a picture that fills a figure. The plan depends only on the figure's size in rem. If room is short, the type gets smaller,
 * because the answers and the cards are never left out.
 * @param {Element} figure @param {Needs} needs @returns {Layout}
 */
export function layOut(figure, needs) {
  const { answerWidth, cards } = needs
  const box = figure.getBoundingClientRect()
  const room = { x: box.width / remPixels() * 16, y: box.height / remPixels() * 16 }
  const nodes = measureNodes(needs)
  const scale = chooseScale(room, nodes, needs)
  const size = { x: room.x / scale, y: room.y / scale }
  const { radii, marginX } = spread({ x: size.x - cards.x, y: size.y }, nodes)
  const frame = [-(size.x + cards.x) / 2, -size.y / 2, size.x, size.y].map(value => Number(value.toFixed(1)))
  const cardsLeft = Math.round(-nodes.span.x * radii.x / 2 - marginX - cards.x)
  const answerRoom = answerWidth && Math.floor(Math.min(answerWidth, 2 * marginX - 8, nodes.apart * radii.x - TEXT / 2))
  return { radii, frame, answerRoom, cardsLeft }
}

export class Stage extends Picture {
  get zoom() { return TEXT / 12 }

  /** The term stands beside the role, because large type does not fit into the circle. @param {number} id @param {Point} place */
  drawLabels(id, { y }) {
    const above = y < -1
    const role = draw('tspan', { class: 'role' }), term = draw('tspan', { class: 'term', dx: 8 })
    const label = draw('text', { class: 'label', y: above ? -RING - 9 : RING + 21 }, role, term)
    const answer = draw('text', { class: 'answer', y: above ? -RING - 9 - LINE : RING + 21 + LINE })
    return { role, term, answer, texts: [draw('text', { class: 'id', y: 10 }, String(id)), label, answer] }
  }

  /** Says in a corner which query the nodes answer. @param {string} label */
  showPin(label) {
    const { x, y, width, height } = this.svg.viewBox.baseVal
    const text = this.svg.querySelector('.pin') ?? this.svg.appendChild(draw('text', { class: 'pin', x: x + width - 4, y: y + height - 8 }))
    setText(text, shortenTo(label, TEXT, width / 3))
  }

  /** @param {Point} place */
  sideOf({ x, y }) {
    const right = x < -1 ? -1 : 1, down = y < -1 ? 1 : -1
    return { corner: { x: x + right * (RING + 6), y: y - down * 22 }, right, down }
  }

  get corner() {
    const { x, y } = this.svg.viewBox.baseVal
    return { x: x + 4, y: y + 4 }
  }
}
