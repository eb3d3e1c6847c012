// Draws the zones of a cluster as regions: sectors behind the nodes, which the picture places next to each other.
import { draw } from './dom.js'
import { RING } from './picture.js'
import { TEXT } from './stage.js'
import { shortenTo } from './text_width.js'

const FAR = 20 // radii: a region reaches beyond the edge of the picture
const NAME_WIDTH = 160, TINTS = 5

/** @typedef {import('./picture.js').Point} Point */

/** Returns the ids of the nodes, grouped by zone. @param {string[]} zones of each node; '' for none */
export const orderOf = zones => zones.map((_, i) => i + 1).sort((a, b) => zones.indexOf(zones[a - 1]) - zones.indexOf(zones[b - 1]))

/** @param {string} zone @param {Point} place of a node, beside which the name stands */
function drawName(zone, { x, y }) {
  const isLeft = x < -1
  return draw('text', { class: isLeft && 'left', x: x + (isLeft ? -1 : 1) * (RING + 6), y: y + 7 }, shortenTo(zone, TEXT, NAME_WIDTH))
}

/** @param {import('./picture.js').Picture} picture @param {string[]} zones @param {Point} radii of the nodes' ellipse */
export function drawRegions({ svg, places }, zones, radii) {
  const around = orderOf(zones).map(id => zones[id - 1]), centre = places[0].y + radii.y
  const point = (/** @type {number} */ place) => {
    const angle = 2 * Math.PI * place / zones.length
    return [FAR * radii.x * Math.sin(angle), centre - FAR * radii.y * Math.cos(angle)]
  }
  svg.prepend(...[...new Set(around)].filter(Boolean).map((zone, i) => {
    const from = around.indexOf(zone) - 0.5, to = around.lastIndexOf(zone) + 0.5
    const arc = (/** @type {number} */ place) => `A ${FAR * radii.x} ${FAR * radii.y} 0 0 1 ${point(place)}`
    const spoke = to - from < zones.length ? `0,${centre} L` : ''
    return draw('g', { class: `region tint-${i % TINTS}` }, draw('title', {}, zone),
      draw('path', { d: `M ${spoke} ${point(from)} ${arc((from + to) / 2)} ${arc(to)} Z` }),
      ...places.filter((_, node) => zones[node] === zone).map(place => drawName(zone, place)))
  }))
}
