// Shows calls: as a list, and in the picture as a card for each client and worker, with an arrow to the node that it called last.
import { draw, make, shorten } from './dom.js'
import { durationText } from './lab_words.js'
import { withoutService } from './logs.js'
import { along, arrowHead, pointText, RING } from './picture.js'
import { textOf } from './scene.js'
import { LINE, TEXT } from './stage.js'
import { shortenTo, widthOf } from './text_width.js'

const LISTED = 8 // rows
const CARDS_MAX = 4, WIDTH_MIN = 256, WIDTH_MAX = 384, WIDTH_STEP = 32, GAP = 8 // in the picture's units
const SIGNS = { ok: '✓', refused: '✕', unknown: '?', waiting: '…' }

/** @typedef {import('./callers.js').Call} Call */
/** @typedef {import('./callers.js').Caller} Caller */
/** @typedef {import('./picture.js').Picture} Picture */
/** @typedef {import('./picture.js').Point} Point */
/** @typedef {import('./scene.js').Scene} Scene */

/** @type {WeakMap<Picture, { arrows: SVGElement, cards: SVGElement }>} */
const layers = new WeakMap()

/** In recordings of 0.3.0, a reply whose request was left out has no name. @param {Call} call */
const callText = ({ name = 'a call', args }) => shorten([name, ...Array.from(args ?? [])].map(textOf).join(' '))

/** Leaves out the quotes of field names, to save room. @param {unknown} value */
const valueText = value => typeof value === 'string' ? value : textOf(value).replace(/([{,])"(\w+)":/g, '$1 $2: ').replace(/}$/, ' }')

/** @param {Call} call */
const resultText = ({ outcome, value = null }) => shorten(outcome === 'waiting' ? outcome : outcome === 'unknown' ? 'no answer'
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

/** @param {number} lines */
const heightOf = lines => lines * LINE + GAP

/**
 * Returns the room that the cards want, and the least height, at which they have no details. They are wide enough for the names of callers
 * and commands.
 * @param {Scene} scene
 */
export function cardsSize({ callers }) {
  const shown = callers.recent(CARDS_MAX)
  const names = shown.flatMap(({ name, call, task }) => [`${name} ✓`, `${textOf(call?.name ?? task ?? '')} …`])
  const needed = Math.min(WIDTH_MAX, Math.max(WIDTH_MIN, ...names.map(name => widthOf(name, TEXT) + 3 * GAP)))
  const x = shown.length > 0 ? Math.ceil(needed / WIDTH_STEP) * WIDTH_STEP : 0
  return { x, y: shown.length * (heightOf(3) + GAP), leastY: shown.length * (heightOf(2) + GAP) }
}

/** Returns as many of a call's details as fit. @param {Call} call @param {number} room */
function detailsOf(call, room) {
  const details = howText(call.seq ? { ...call, ms: undefined } : call).split(' · ')
  while (details.length > 1 && widthOf(details.join(' · '), TEXT) > room) details.pop()
  return details.join(' · ')
}

/** Where room is short, the arguments say more than the service's name. @param {Call} call @param {number} room */
function cardText(call, room) {
  const text = callText(call)
  return widthOf(text, TEXT) > room ? withoutService(text) : text
}

/** Tells whether a client got its answer before this round. A worker's card shows its state. @param {Caller} caller @param {Scene} scene */
const isEarlier = ({ call, task }, { round }) => !task && call !== undefined && call.outcome !== 'waiting' && call.round < round

/** @param {Caller} caller @param {Point} place @param {number} width @param {number} lines 3, or 2 without details @param {boolean} earlier */
function drawCard({ name, call, task, state }, { x, y }, width, lines, earlier) {
  const gone = state !== undefined && state !== 'running', shown = gone ? undefined : call, room = width - 2 * GAP
  const text = (/** @type {string} */ looks, /** @type {number} */ line, content = '', most = room) => line > lines ? undefined
    : draw('text', { class: looks, x: looks === 'result' ? width - GAP : GAP, y: line * LINE - 1 }, shortenTo(content, TEXT, most))
  const result = (!shown ? state : task && shown.outcome === 'ok' ? state : resultText(shown)) ?? ''
  const reserved = shown && lines > 2 ? TEXT : Math.min(widthOf(result, TEXT), room / 2) + GAP // for a result that cannot move down
  const title = shortenTo(name || 'clients', TEXT, room - reserved), beside = room - widthOf(title, TEXT) - GAP
  const isBelow = shown !== undefined && lines > 2 && widthOf(result, TEXT) > beside // a longer result takes the place of the details
  const tone = gone ? 'gone' : earlier ? 'earlier' : shown?.outcome ?? ''
  return draw('g', { class: `caller ${tone}`, 'data-name': name, transform: `translate(${x} ${y})` },
    draw('rect', { width, height: heightOf(lines), rx: task ? 1 : 10 }), text('who', 1, title),
    isBelow ? text('result', 1, SIGNS[shown.outcome]) : text('result', 1, result, Math.ceil(beside)),
    text('what', 2, shown && !task ? cardText(shown, room) : shown?.name ?? task),
    isBelow ? text('long', 3, result) : text('how', 3, shown && detailsOf(shown, room)))
}

/** Finds the control point of the flattest curve around nodes and labels. @param {Point} from @param {Point} to @param {Point[]} places */
function bendOf(from, to, places) {
  const labels = places.flatMap(({ x, y }) => [-70, -25, 25, 70].map(dx => ({ x: x + dx, y: y + (y < -1 ? -1 : 1) * (RING + 24) })))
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
 * Draws the callers that were active last at the left of the nodes. If the picture is low, their cards lose the details.
 * @param {Picture} picture @param {Scene} scene @param {import('./stage.js').Layout} layout
 */
export function drawCallers(picture, scene, { frame: [, , , room], cardsLeft }) {
  const layer = layers.get(picture) ?? { arrows: draw('g'), cards: draw('g', { class: 'callers' }) }
  if (!layers.has(picture)) picture.nodes[0].element.before(layer.arrows, layer.cards)
  layers.set(picture, layer)
  const wanted = cardsSize(scene), width = wanted.x - GAP, lines = wanted.y <= room + 1 ? 3 : 2, pitch = heightOf(lines) + GAP
  const shown = scene.callers.recent(CARDS_MAX)
  const places = shown.map((_, i) => ({ x: cardsLeft + GAP / 2, y: (i - shown.length / 2) * pitch + GAP / 2 }))
  layer.cards.replaceChildren(...shown.map((caller, i) => drawCard(caller, places[i], width, lines, isEarlier(caller, scene))))
  layer.arrows.replaceChildren(...shown.flatMap(({ call, state = 'running' }, i) => {
    if (!call || isEarlier(shown[i], scene)) return []
    const node = state === 'running' && (call.outcome !== 'ok' || scene.nodes[call.to - 1]?.running) && picture.places[call.to - 1]
    return node ? [drawArrow({ x: places[i].x + width, y: places[i].y + heightOf(lines) / 2 }, node, call, picture.places)] : []
  }))
}
