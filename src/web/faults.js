// Draws lasting faults into a picture: badges beside nodes, and the direction of a fault on a link. lua/tools/cluster/faults.lua names them.
import { draw } from './dom.js'
import { durationText } from './lab_words.js'
import { along, arrowHead, LANE, pointText, RING } from './picture.js'
import { widthOf } from './text_width.js'

const LINE = 12 // the height of a badge's letters

/** @typedef {import('./picture.js').Picture} Picture */
/** @typedef {import('./picture.js').Point} Point */
/** @typedef {{ mark: string, node?: number, from?: number, to?: number, ms?: number, share?: number }} Mark */
/** @typedef {{ looks: string, text: string }} Trouble of one direction of a link */

/** @type {WeakMap<Picture, SVGElement>} */ const layers = new WeakMap()

/** @param {Mark} mark */
const amountOf = ({ ms, share }) => ms ? durationText(ms) : share ? `${Number((100 * share).toPrecision(2))}%` : ''

/**
 * Draws badges in a stack. An amount has its own line, so that a badge fits beside a link.
 * @param {Mark[]} marks @param {number} zoom
 * @param {{ corner: Point, right: number, down: number }} side where the stack begins; `right` is 1, or -1 to extend left; `down` likewise
 * @param {Point} [node] If room is short, a badge moves to the inner or the opposite side of this node, or without a node, down.
 */
function drawStack(marks, zoom, { corner, right, down }, node) {
  let used = 0
  return marks.map(mark => {
    const lines = [String(mark.mark), amountOf(mark)].filter(Boolean), width = widthOf(lines[0], LINE) + 8, height = lines.length * LINE + 4
    const x = corner.x + zoom * right * width / 2, y = corner.y + zoom * (down * (used + height / 2) - height / 2)
    used += height + 2
    const moves = JSON.stringify(!node ? [{ x: 0, y: zoom * (height + 2) }]
      : [{ x: node.x - x, y: node.y + down * (RING + 4) - corner.y }, { x: 2 * (node.x - x), y: 0 }])
    return draw('g', { class: `badge ${lines[0].replaceAll(' ', '-')}`, transform: `translate(${x} ${y}) scale(${zoom})`, 'data-moves': moves },
      draw('rect', { x: -width / 2, width, height, rx: 4 }), ...lines.map((line, i) => draw('text', { y: LINE * (i + 1) }, line)))
  })
}

/** Draws one direction of a link as an arrow, which ends early at a bar if nothing arrives. @param {Point} from @param {Point} to */
function drawLane(from, to, looks = 'open') {
  const start = along(from, to, RING + 4, LANE), end = along(to, from, RING + 4, -LANE), blocked = looks === 'cut' || looks === 'held'
  const gap = blocked ? 14 : 0, bar = blocked ? `M${pointText(along(end, start, 11, 6))}L${pointText(along(end, start, 11, -6))}` : ''
  return draw('g', { class: `lane ${looks}` }, draw('path', { class: 'shaft', d: `M${pointText(start)}L${pointText(along(end, start, gap))}` }),
    draw('path', { d: arrowHead(end, start, gap) + bar }))
}

/**
 * Shows the faults of nodes, of links and of the whole cluster.
 * @param {Picture} picture @param {(from: number, to: number) => boolean} isCut
 * @param {number[][]} held links as [from, to] @param {Mark[]} marks
 */
export function showFaults(picture, isCut, held, marks) {
  const { places } = picture, layer = layers.get(picture) ?? draw('g', { class: 'faults' })
  if (!layers.has(picture)) picture.svg.append(layer)
  layers.set(picture, layer)
  /** @param {number} from @param {number} to @returns {Trouble | undefined} */
  const troubleOf = (from, to) => {
    if (isCut(from, to)) return { looks: 'cut', text: '✕' }
    if (held.some(link => link[0] === from && link[1] === to)) return { looks: 'held', text: 'held' }
    const slow = marks.find(mark => mark.from === from && mark.to === to)
    return slow && { looks: 'slow-link', text: `slow ${amountOf(slow)}` }
  }
  for (const link of picture.links) {
    const { a, b } = link, forth = troubleOf(a, b), back = troubleOf(b, a), differ = forth?.text !== back?.text
    const signs = differ ? [forth && `${a}→${b} ${forth.text}`, back && `${b}→${a} ${back.text}`] : [forth?.text]
    const lanes = differ ? [drawLane(places[a - 1], places[b - 1], forth?.looks), drawLane(places[b - 1], places[a - 1], back?.looks)] : []
    const looks = ['cut', 'held', 'slow-link'].find(one => one === forth?.looks || one === back?.looks)
    picture.showLink(link, looks, signs.filter(Boolean).join(', '), lanes)
  }
  picture.placeSigns()
  const { zoom, corner } = picture
  layer.replaceChildren(
    ...places.flatMap((place, i) => drawStack(marks.filter(mark => mark.node === i + 1), zoom, picture.sideOf(place), place)),
    ...drawStack(marks.filter(mark => !mark.node && !mark.from), zoom, { corner, right: 1, down: 1 }))
}
