// The picture of a cluster for an audience. All its texts have one size, and the nodes spread over the room that is left.
import { draw, remPixels, setText } from './dom.js'
import { Picture, RING } from './picture.js'
import { shortenTo, widthOf, wrapTo } from './text_width.js'

export const TEXT = 20, LINE = 24 // in the picture's units, as in stage.css
const REACH = { role: 90, label: 145, side: 205 } // from a node's centre to the end of its role, of that with the term, and of a badge or zone
const SCALE_MAX = 1.6
const ANSWER_WIDTH_MAX = 360, ANSWER_WIDTH_STEP = 2 * TEXT, ANSWER_LINES_MAX = 3 // with steps, the layout stays put while a counter runs
const WRAPPING_NODES_MAX = 6 // with more nodes, the further lines of an answer would reach that of the node below
export const TYPE = { small: 0.875, focused: 1.25 } // in rem, as --small in viewer.css and focus.css
const FLATNESS_MAX = 4.8, STEEPNESS_MAX = 1.1 // of the ellipse

/** @typedef {import('./picture.js').Point} Point */
/**
 * @typedef {object} Needs
 * @property {number} count of nodes
 * @property {string[]} answers of the nodes; none without a pin
 * @property {boolean} hasSides there are badges or zones
 * @property {Point & { wholeX: number, leastY: number }} cards the size of the callers' cards together
 * @property {number} least the type in rem, unless the picture does not fit with it
 */
/**
 * @typedef {object} Layout
 * @property {Point} radii
 * @property {number[]} frame
 * @property {number} scale
 * @property {number} answerRoom the width that an answer may have
 * @property {number} answerLines
 * @property {number} cardsLeft
 * @property {number} cardsWidth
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

/** Returns the distance, in radii, between the nodes whose answers could meet. @param {number} count @param {number} answerLines */
function apartOf(count, answerLines) {
  if (count > 4 && answerLines > 1) return Math.sin(2 * Math.PI / count) // the highest node and its neighbours
  return count === 1 ? Infinity : count % 2 === 1 ? 2 * Math.sin(Math.PI / count) : 2 // the two lowest nodes
}

/** Returns what the nodes and their labels need, in the picture's units. @param {Needs} needs @param {number} answerLines */
function measureNodes({ count, answers, hasSides }, answerLines) {
  const span = spanOf(count), apart = apartOf(count, answerLines)
  const widest = Math.min(ANSWER_WIDTH_MAX, Math.max(0, ...answers.map(answer => widthOf(answer || '0', TEXT))))
  const answerWidth = Math.ceil(widest / ANSWER_WIDTH_STEP) * ANSWER_WIDTH_STEP
  const reach = Math.max(hasSides ? REACH.side : REACH.label, answerWidth / 2 + 4)
  const marginY = RING + 4 + LINE * (1 + answerLines)
  const tightRadii = { x: Math.max(90, 30 * count), y: Math.max(50, 11 * count) }
  const pleasantRadii = { x: Math.max(45 * count, (answerWidth + TEXT) / apart), y: Math.max(90, 20 * count) }
  const extentOf = (/** @type {Point} */ radii, /** @type {number} */ marginX) =>
    ({ x: span.x * radii.x + 2 * marginX, y: span.y * radii.y + 2 * marginY })
  return { span, reach, marginY, apart, tightRadii, answerWidth,
    smallest: extentOf(tightRadii, REACH.role), pleasant: extentOf(pleasantRadii, reach) }
}

/** @typedef {ReturnType<typeof measureNodes>} Measures */

/** Returns the largest scale at which an extent fits. @param {Point} room @param {Point} extent */
const scaleToFit = (room, extent) => Math.min(room.x / extent.x, room.y / extent.y)

/** The type exceeds its least size only if the cards stay whole. @param {Point} room @param {Measures} nodes @param {Needs} needs */
function chooseScale(room, { smallest, pleasant }, { cards, least }) {
  const wanted = scaleToFit(room, { x: pleasant.x + cards.wholeX, y: Math.max(pleasant.y, cards.y) })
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

/** The cards widen into the room that the nodes can spare. @param {Point} room @param {Needs} needs @param {number} answerLines */
function plan(room, needs, answerLines) {
  const nodes = measureNodes(needs, answerLines)
  const scale = chooseScale(room, nodes, needs)
  const size = { x: room.x / scale, y: room.y / scale }
  const cardsWidth = clamp(Math.round(size.x - nodes.pleasant.x), needs.cards.x, needs.cards.wholeX)
  const { radii, marginX } = spread({ x: size.x - cardsWidth, y: size.y }, nodes)
  const frame = [-(size.x + cardsWidth) / 2, -size.y / 2, size.x, size.y].map(value => Number(value.toFixed(1)))
  const cardsLeft = Math.round(-nodes.span.x * radii.x / 2 - marginX - cardsWidth)
  const answerRoom = Math.floor(Math.min(nodes.answerWidth, 2 * marginX - 8, nodes.apart * radii.x - TEXT / 2))
  return { radii, frame, scale, answerRoom, answerLines, cardsLeft, cardsWidth }
}

/**
 * Plans a picture that fills a figure. The plan depends only on the figure's size in rem. If room is short, the type gets smaller,
 * because the answers and the cards are never left out. Answers get further lines while they are cut and the type stays large enough.
 * @param {Element} figure @param {Needs} needs @returns {Layout}
 */
export function layOut(figure, needs) {
  const box = figure.getBoundingClientRect()
  const room = { x: box.width / remPixels() * 16, y: box.height / remPixels() * 16 }
  const cutsAnswer = (/** @type {Layout} */ { answerRoom, answerLines }) =>
    needs.answers.some(answer => wrapTo(answer, TEXT, answerRoom, answerLines + 1).length > answerLines)
  let layout = plan(room, needs, needs.answers.length > 0 ? 1 : 0)
  while (needs.count <= WRAPPING_NODES_MAX && layout.answerLines < ANSWER_LINES_MAX && cutsAnswer(layout)) {
    const higher = plan(room, needs, layout.answerLines + 1)
    if (higher.scale < Math.min(layout.scale, scaleOf(needs.least))) break
    layout = higher
  }
  return layout
}

export class Stage extends Picture {
  get zoom() { return TEXT / 12 }

  /** The term stands beside the role, because large type does not fit into the circle. @param {number} id @param {Point} place */
  drawLabels(id, { y }) {
    const above = y < -1
    const role = draw('tspan', { class: 'role' }), term = draw('tspan', { class: 'term' })
    const label = draw('text', { class: 'label', y: above ? -RING - 9 : RING + 21 }, role, ' ', term)
    return { role, term, texts: [draw('text', { class: 'id', y: 10 }, String(id)), label] }
  }

  /** Writes a node's answer beyond its role. @param {number} id @param {{ text: string, looks: string }} answer @param {Layout} layout */
  showAnswer(id, { text, looks }, { answerRoom, answerLines }) {
    const { element } = this.nodes[id - 1], lines = wrapTo(text, TEXT, answerRoom, answerLines)
    const first = this.places[id - 1].y < -1 ? -RING - 9 - LINE * lines.length : RING + 21 + LINE
    const drawn = [...element.querySelectorAll('.answer')] // these stay, so that a click on them is not lost
    for (const surplus of drawn.slice(lines.length)) surplus.remove()
    lines.forEach((line, i) => {
      const row = drawn[i] ?? element.appendChild(draw('text'))
      row.setAttribute('class', looks)
      row.setAttribute('y', String(first + i * LINE))
      setText(row, line)
    })
  }

  /** Draws a legend in a free corner, which says what the nodes' answers are. @param {string} label of the pin; '' for none */
  showPin(label) {
    const { x, y, width, height } = this.svg.viewBox.baseVal, text = shortenTo(label, TEXT, width / 3)
    const box = { width: widthOf(text, TEXT) + 38, height: LINE + 6 }, left = box.width + 8 - width, down = height - box.height - 8
    const moves = JSON.stringify([{ x: 0, y: down }, { x: left, y: 0 }, { x: left, y: down }])
    this.svg.querySelector('.pin')?.remove()
    if (label) this.svg.append(draw('g', { class: 'pin', transform: `translate(${x + 4 - left} ${y + 4})`, 'data-moves': moves },
      draw('rect', { ...box, rx: 6 }), draw('rect', { class: 'sample', x: 8, y: 8, width: 14, height: 14 }),
      draw('text', { x: 30, y: 22 }, text)))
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
