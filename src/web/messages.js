// Draws the messages that are between the nodes of a simulated cluster at one moment, in the way of the lab.
import { draw } from './dom.js'
import { drawMessage, moveTo } from './lab_picture.js'
import { along, RING } from './picture.js'

export const SLOW = 0.25 // at higher speeds, messages would only flicker

/** @param {import('./scene.js').Scene} scene @param {import('./picture.js').Picture} picture @param {number} [now] without it, none */
export function showMessages(scene, { svg, places }, now = NaN) {
  const layer = svg.querySelector('.flying') ?? svg.appendChild(draw('g', { class: 'flying' }))
  const flying = scene.messages.filter(({ at, arrives, node, to }) =>
    at <= now && now < arrives && places[node - 1] && places[to - 1] && !scene.isCut(node, to))
  layer.replaceChildren(...flying.map(({ at, arrives, node, to, type, entries, term, success }) => {
    const a = places[node - 1], b = places[to - 1], room = Math.hypot(b.x - a.x, b.y - a.y) - 2 * RING
    const element = drawMessage({ type, success, entries: entries > 0 ? [term] : [] }, a, b, `${type} from ${node} to ${to}`)
    moveTo(element, along(a, b, RING + room * (now - at) / (arrives - at), 10))
    return element
  }))
}
