// Shows calls: as a list, and in the picture as a card for each client and worker, with an arrow to the node that it called last.
import { draw, make, shorten, widthOf } from './dom.js'
import { durationText } from './lab_words.js'
import { along, arrowHead, pointText, RING } from './picture.js'
import { textOf } from './scene.js'

const LISTED = 8 // rows
const NAME_FITS = 10, NAME_MAX = 28, LETTER = 9 // characters; beyond the first number, each widens the cards by LETTER
const CARDS_MAX = 4, WIDTH = 176, HEIGHT = 58, GAP = 8, REACH = 16, TITLE_SIZE = 15 // in the picture's units
const SIGNS = { ok: '✓', refused: '✕', unknown: '?', waiting: '…' }

/** @typedef {import('./callers.js').Call} Call */
/** @typedef {import('./picture.js').Picture} Picture */
/** @typedef {import('./picture.js').Point} Point */
/** @typedef {import('./scene.js').Scene} Scene */

/** @type {WeakMap<Picture, { box: number[], arrows: SVGElement, cards: SVGElement }>} `box` is the viewBox without cards */
const layers = new WeakMap()

/** In recordings of 0.3.0, a reply whose request was left out has no name. @param {Call} call */
const callText = ({ name = 'a call', args }) => shorten([name, ...Array.from(args ?? [])].map(textOf).join(' '))

/** Leaves out the quotes of field names, to save room. @param {unknown} value */
const valueText = value => typeof value === 'string' ? value : textOf(value).replace(/([{,])"(\w+)":/g, '$1 $2: ').replace(/}$/, ' }')

/** @param {Call} call */
const resultText = ({ outcome, value = null }) => shorten(outcome === 'waiting' ? outcome
  : outcome !== 'ok' ? textOf(value?.code ?? value ?? outcome) : value === null ? 'ok' : `→ ${valueText(value)}`)

/** @param {Call} call */
const howText = ({ seq, retries, read, to, ms }) => [seq && (retries ? `↻ seq ${seq}, retried ${retries}×` : `seq ${seq}`), read,
  to && `node ${to}`, ms !== undefined && durationText(ms)].filter(Boolean).join(' · ')

/** @param {HTMLElement} list @param {Scene} scene */
export function listCalls(list, { open, callers }) {
  /** @type {Call[]} */
  const waiting = [...open.values()].slice(-1).map(request => ({ ...request, outcome: 'waiting' }))
  list.replaceChildren(...[...waiting, ...callers.calls.slice(-LISTED).reverse()].map(call => {
    const many = call.count > 1, how = many ? '' : howText(call) // arguments, node and result describe only one call
    const text = (call.client === undefined ? '' : `${shorten(textOf(call.client))}: `)
      + (many ? `${call.count.toLocaleString('en')} calls of ${callText({ ...call, args: [] })}` : callText(call))
    return make('li', { class: call.outcome, title: `${text}\n${how}` }, make('b', {}, SIGNS[call.outcome]),
      make('span', {}, text, ' ', make('small', { class: call.retries > 0 && 'retry' }, how)),
      make('em', {}, many && call.outcome === 'ok' ? 'ok' : resultText(call)))
  }))
}

/** @param {import('./callers.js').Caller} caller @param {number} x @param {number} y @param {number} more characters */
function drawCard({ name, call, task, state }, x, y, more) {
  const width = WIDTH + more * LETTER
  const gone = state !== undefined && state !== 'running', shown = gone ? undefined : call, title = shorten(name || 'clients', NAME_MAX)
  const text = (/** @type {string} */ looks, /** @type {number} */ left, /** @type {number} */ top, content = '', most = 28) =>
    draw('text', { class: looks, x: left, y: top }, shorten(content, most + more))
  const result = !shown ? state : task && shown.outcome === 'ok' ? state : resultText(shown)
  const fits = widthOf(`${title} ${result ?? ''}`, TITLE_SIZE) <= width - 2 * GAP // a longer result takes the place of the details
  return draw('g', { class: `caller ${gone ? 'gone' : shown?.outcome ?? ''}`, 'data-name': name, transform: `translate(${x} ${y})` },
    draw('rect', { width, height: HEIGHT, rx: task ? 1 : 10 }), text('who', 8, 19, title),
    text('result', width - 8, 19, fits ? result : shown ? SIGNS[shown.outcome] : result),
    text('what', 8, 36, shown && !task ? callText(shown) : shown?.name ?? task, 24),
    fits || !shown ? text('how', 8, 51, shown && howText(shown.seq ? { ...shown, ms: undefined } : shown), 32)
      : text('long', 8, 51, result, 25))
}

/** Finds the control point of the flattest curve around nodes and labels. @param {Point} from @param {Point} to @param {Point[]} places */
function bendOf(from, to, places) {
  const labels = places.flatMap(({ x, y }) => [-18, 18].map(dx => ({ x: x + dx, y: y + (y < -1 ? -1 : 1) * (RING + 24) })))
  const obstacles = [...places.filter(place => place !== to), ...labels]
  const hits = (/** @type {Point} */ bend) => Array.from({ length: 24 }, (_, i) => i / 24).filter(t => {
    const on = (/** @type {'x' | 'y'} */ axis) => (1 - t) ** 2 * from[axis] + 2 * t * (1 - t) * bend[axis] + t * t * to[axis]
    return obstacles.some(({ x, y }) => Math.hypot(on('x') - x, on('y') - y) < RING)
  }).length
  return [0, 30, -30, 60, -60, 90, -90, 130, -130, 180, -180].map(aside => along(to, from, Math.hypot(to.x - from.x, to.y - from.y) / 2, aside))
    .reduce((best, bend) => hits(bend) < hits(best) ? bend : best)
}

/** @param {Point} from @param {Point} node @param {Call} call @param {Point[]} places of all nodes */
function drawArrow(from, node, call, places) {
  const bend = bendOf(from, node, places)
  return draw('path', { class: `call ${call.outcome}`,
    d: `M${pointText(from)}Q${pointText(bend)} ${pointText(along(node, bend, RING))}${arrowHead(node, bend, RING)}` })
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
  const more = Math.max(0, ...shown.map(({ name }) => Math.min(name.length, NAME_MAX) - NAME_FITS)), card = WIDTH + more * LETTER
  const added = shown.length > 0 ? card + GAP + REACH : 0, needed = shown.length * (HEIGHT + GAP), tall = Math.max(height, needed)
  const x = left - added + GAP, yOf = (/** @type {number} */ i) => top + (height - needed + GAP) / 2 + i * (HEIGHT + GAP)
  picture.svg.setAttribute('viewBox', [left - added, top - (tall - height) / 2, width + added, tall].join(' '))
  cards.replaceChildren(...shown.map((caller, i) => drawCard(caller, x, yOf(i), more)))
  arrows.replaceChildren(...shown.flatMap(({ call, state = 'running' }, i) => {
    if (!call) return []
    const node = state === 'running' && (call.outcome !== 'ok' || nodes[call.to - 1]?.running) && picture.places[call.to - 1]
    return node ? [drawArrow({ x: x + card, y: yOf(i) + HEIGHT / 2 }, node, call, picture.places)] : []
  }))
}
