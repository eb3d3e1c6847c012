// Shows calls: as a list, and in the picture as a card for each client and worker, with an arrow to the node that it called last.
import { draw, make } from './dom.js'
import { along, RING } from './picture.js'
import { textOf } from './scene.js'

const LISTED = 8, TEXT_MAX = 300 // rows; characters
const CARDS_MAX = 4, WIDTH = 176, HEIGHT = 58, GAP = 8, REACH = 16 // in the picture's units
const SIGNS = { ok: '✓', refused: '✕', unknown: '?', waiting: '…' }

/** @typedef {import('./callers.js').Call} Call */
/** @typedef {import('./picture.js').Picture} Picture */
/** @typedef {import('./scene.js').Scene} Scene */

/** @type {WeakMap<Picture, { box: number[], arrows: SVGElement, cards: SVGElement }>} `box` is the viewBox without cards */
const layers = new WeakMap()

/** @param {string} text */
const shorten = (text, most = TEXT_MAX) => text.length > most ? `${text.slice(0, most - 1)}…` : text

/** In recordings of 0.3.0, a reply whose request was left out has no name. @param {Call} call */
const callText = ({ name = 'a call', args }) => shorten([name, ...Array.from(args ?? [])].map(textOf).join(' '))

/** @param {Call} call */
const resultText = ({ outcome, value = null }) => shorten(outcome === 'waiting' ? outcome
  : outcome !== 'ok' ? textOf(value?.code ?? value ?? outcome) : value === null ? 'ok' : `→ ${textOf(value)}`)

/** @param {number} ms */
const durationText = ms => ms < 1000 ? `${ms < 10 ? ms : Math.round(ms)} ms` : `${(ms / 1000).toFixed(1)} s`

/** @param {Call} call */
const howText = ({ read, to, ms }) => [read, to && `node ${to}`, ms !== undefined && durationText(ms)].filter(Boolean).join(' · ')

/** @param {HTMLElement} list @param {Scene} scene */
export function listCalls(list, { open, callers }) {
  /** @type {Call[]} */
  const waiting = [...open.values()].slice(-1).map(request => ({ ...request, outcome: 'waiting' }))
  list.replaceChildren(...[...waiting, ...callers.calls.slice(-LISTED).reverse()].map(call => {
    const text = (call.client === undefined ? '' : `${shorten(textOf(call.client))}: `) + callText(call)
    const how = [call.count > 1 && `×${call.count.toLocaleString('en')}`, howText(call)].filter(Boolean).join(' · ')
    return make('li', { class: call.outcome, title: `${text}\n${how}` }, make('b', {}, SIGNS[call.outcome]),
      make('span', {}, text, ' ', make('small', {}, how)), make('em', {}, resultText(call)))
  }))
}

/** @param {import('./callers.js').Caller} caller @param {number} x @param {number} y */
function drawCard({ name, call, task, state }, x, y) {
  const gone = state !== undefined && state !== 'running', shown = gone ? undefined : call, title = shorten(name || 'clients', 10)
  const text = (/** @type {string} */ looks, /** @type {number} */ left, /** @type {number} */ top, content = '', most = 28) =>
    draw('text', { class: looks, x: left, y: top }, shorten(content, most))
  const result = !shown ? state : task && shown.outcome === 'ok' ? state : resultText(shown)
  return draw('g', { class: `caller ${gone ? 'gone' : shown?.outcome ?? ''}`, 'data-name': name, transform: `translate(${x} ${y})` },
    draw('rect', { width: WIDTH, height: HEIGHT, rx: task ? 1 : 10 }), text('who', 8, 19, title),
    text('result', WIDTH - 8, 19, result, 17 - title.length), text('what', 8, 36, shown && !task ? callText(shown) : shown?.name ?? task, 24),
    text('how', 8, 51, shown && howText(shown), 32))
}

/** @param {import('./picture.js').Point} from @param {import('./picture.js').Point} node @param {Call} call */
function drawArrow(from, node, call) {
  const point = (/** @type {number} */ back, aside = 0) => Object.values(along(node, from, RING + back, aside)).join(' ')
  return draw('path', { class: `call ${call.outcome}`, d: `M${from.x} ${from.y}L${point(0)}M${point(9, 4)}L${point(0)}L${point(9, -4)}` })
}

/**
 * Draws the callers that were active last at the left of the nodes, and widens the picture for them.
 * @param {Picture} picture @param {Scene} scene
 */
export function drawCallers(picture, { callers, nodes }) {
  let layer = layers.get(picture)
  if (!layer) {
    layer = { box: picture.svg.getAttribute('viewBox').split(' ').map(Number), arrows: draw('g'), cards: draw('g', { class: 'callers' }) }
    picture.nodes[0].element.before(layer.arrows, layer.cards)
    layers.set(picture, layer)
  }
  const { box: [left, top, width, height], arrows, cards } = layer, shown = callers.recent(CARDS_MAX)
  const added = shown.length > 0 ? WIDTH + GAP + REACH : 0, needed = shown.length * (HEIGHT + GAP), tall = Math.max(height, needed)
  const x = left - added + GAP, yOf = (/** @type {number} */ i) => top + (height - needed + GAP) / 2 + i * (HEIGHT + GAP)
  picture.svg.setAttribute('viewBox', [left - added, top - (tall - height) / 2, width + added, tall].join(' '))
  cards.replaceChildren(...shown.map((caller, i) => drawCard(caller, x, yOf(i))))
  arrows.replaceChildren(...shown.flatMap(({ call, state = 'running' }, i) => {
    if (!call) return []
    const node = state === 'running' && (call.outcome !== 'ok' || nodes[call.to - 1]?.running) && picture.places[call.to - 1]
    return node ? [drawArrow({ x: x + WIDTH, y: yOf(i) + HEIGHT / 2 }, node, call)] : []
  }))
}
