// Draws the zones of a cluster as regions: sectors behind the nodes, which the picture places next to each other.
import { draw } from './dom.js'

export const REGION = 96 // how far a region reaches beyond the centres of its nodes
const NAME_MAX = 16, TINTS = 5

/** Returns the ids of the nodes, grouped by zone. @param {string[]} zones of each node; '' for none */
export const orderOf = zones => zones.map((_, i) => i + 1).sort((a, b) => zones.indexOf(zones[a - 1]) - zones.indexOf(zones[b - 1]))

/** @param {import('./picture.js').Picture} picture @param {string[]} zones @param {number} radius of the nodes' circle */
export function drawRegions({ svg, places }, zones, radius) {
  const around = orderOf(zones).map(id => zones[id - 1]), centre = places[0].y + radius, outer = radius + REGION
  const point = (/** @type {number} */ place, distance = outer) => {
    const angle = 2 * Math.PI * place / zones.length
    return [distance * Math.sin(angle), centre - distance * Math.cos(angle)]
  }
  svg.prepend(...[...new Set(around)].filter(Boolean).map((zone, i) => {
    const from = around.indexOf(zone) - 0.5, to = around.lastIndexOf(zone) + 0.5, middle = (from + to) / 2
    const arc = (/** @type {number} */ place) => `A ${outer} ${outer} 0 0 1 ${point(place)}`
    const spoke = to - from < zones.length ? `0,${centre} L` : ''
    const [x, y] = point(middle, outer - 14), turn = 360 * middle / zones.length + (y > centre ? 180 : 0)
    return draw('g', { class: `region tint-${i % TINTS}` }, draw('title', {}, zone),
      draw('path', { d: `M ${spoke} ${point(from)} ${arc(middle)} ${arc(to)} Z` }),
      draw('text', { transform: `translate(${x} ${y}) rotate(${turn})`, y: 5 },
        zone.length > NAME_MAX ? `${zone.slice(0, NAME_MAX - 1)}…` : zone))
  }))
  svg.setAttribute('viewBox', [-outer, centre - outer, 2 * outer, 2 * outer].join(' '))
}
