// Shows calls: as a list, and in the picture as a card for each client and worker, with an arrow to the node that it called last.
import { draw, make, shorten } from './dom.js'
import { durationText } from './lab_words.js'
import { withoutService } from './logs.js'
import { along, arrowHead, pointText, RING } from './picture.js'
import { textOf } from './scene.js'
import { LINE, TEXT } from './stage.js'
import { shortenTo, widthOf, wrapTo } from './text_width.js'

const LISTED = 8 // rows
const LIST_MAX = 100 // characters of a result
const CARDS_MAX = 4, RESULT_LINES_MAX = 3
const WIDTH_MIN = 256, NAMES_WIDTH_MAX = 384, WIDTH_MAX = 512, WIDTH_STEP = 32, GAP = 8 // in the picture's units
const SIGNS = { ok: '✓', refused: '✕', unknown: '?', waiting: '…' }

/** @typedef {import('./callers.js').Call} Call */
/** @typedef {import('./callers.js').Caller} Caller */
/** @typedef {import('./picture.js').Picture} Picture */
/** @typedef {import('./picture.js').Point} Point */
/** @typedef {import('./scene.js').Scene} Scene */
/**
 * @typedef {object} Card
 * @property {Caller} caller
 * @property {string[]} what the lines of its call
 * @property {string[]} below the lines of a result that is too long for the first line
 * @property {number} lines
 */

/** @type {WeakMap<Picture, { arrows: SVGElement, cards: SVGElement }>} */
const layers = new WeakMap()

/** In recordings of 0.3.0, a reply whose request was left out has no name. @param {Call} call */
const callText = ({ name = 'a call', args }) => shorten([name, ...Array.from(args ?? [])].map(textOf).join(' '))

/** To save room, leaves out the quotes of field names, and counts the items of a long list, as a report does. @param {unknown} value */
function valueText(value) {
  const text = textOf(value)
  if (Array.isArray(value) && value.length > 1 && text.length > LIST_MAX) return `(${value.length} items)`
  return typeof value === 'string' ? text : text.replace(/([{,])"(\w+)":/g, '$1 $2: ').replace(/}$/, ' }')
}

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

/** Returns the call that a card shows. A worker that has ended has none. @param {Caller} caller */
const callOf = ({ call, state = 'running' }) => state === 'running' ? call : undefined

/** Returns a card's first line: the name, and the result or a worker's state. @param {Caller} caller */
function headOf(caller) {
  const call = callOf(caller), showsState = !call || caller.task && call.outcome === 'ok'
  return [caller.name || 'clients', showsState ? caller.state ?? '' : resultText(call)]
}

/** Returns the width of a column of cards that holds these lines. @param {string[]} lines @param {number} most */
function widthFor(lines, most) {
  const needed = Math.min(most, Math.max(WIDTH_MIN, ...lines.map(line => widthOf(line, TEXT) + 3 * GAP)))
  return lines.length > 0 ? Math.ceil(needed / WIDTH_STEP) * WIDTH_STEP : 0
}

/**
 * Returns the room that the cards want. They need `x` for the names of callers and commands, and `wholeX` to cut nothing. At `leastY`,
 * they have no details. Recent calls count too, so that the width does not change with each call of a load.
 * @param {Scene} scene
 */
export function cardsSize({ callers }) {
  const shown = callers.recent(CARDS_MAX)
  const names = shown.flatMap(({ name, call, task }) => [`${name} ✓`, `${textOf(call?.name ?? task ?? '')} …`])
  const recent = shown.flatMap(caller => callers.calls.filter(call => (call.client ?? '') === caller.name).map(call => ({ ...caller, call })))
  const whole = [...shown, ...recent].flatMap(one => [headOf(one).join('  '), one.call && !one.task ? withoutService(callText(one.call)) : ''])
    .filter(line => widthOf(line, TEXT) < RESULT_LINES_MAX * WIDTH_MAX) // a longer one is cut in any case
  return { x: widthFor(names, NAMES_WIDTH_MAX), wholeX: widthFor([...names, ...whole], WIDTH_MAX),
    y: shown.length * (heightOf(3) + GAP), leastY: shown.length * (heightOf(2) + GAP) }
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

/**
 * Shares out the lines that the cards can have beyond two each: to results that do not fit beside the name, then to details, then to calls.
 * @param {Caller[]} callers @param {number} room the width of a line @param {number} spare lines @returns {Card[]}
 */
function planCards(callers, room, spare) {
  const long = callers.filter(caller => callOf(caller) && widthOf(headOf(caller).join(''), TEXT) + GAP > room).slice(0, spare)
  const most = Math.min(RESULT_LINES_MAX, Math.floor(spare / long.length))
  const results = callers.map(caller => long.includes(caller) ? wrapTo(headOf(caller)[1], TEXT, room, most) : [])
  const hasDetails = results.flat().length + callers.length - long.length <= spare
  const further = results.map(result => result.length || Number(hasDetails))
  let left = further.reduce((rest, lines) => rest - lines, spare)
  return callers.map((caller, i) => {
    const call = callOf(caller), text = call && !caller.task ? cardText(call, room) : call?.name ?? caller.task ?? ''
    const what = wrapTo(text, TEXT, room, Math.min(RESULT_LINES_MAX, 1 + left))
    left -= what.length - 1
    return { caller, what, below: results[i], lines: 1 + what.length + further[i] }
  })
}

/** @param {Card} card @param {Point} place @param {number} width @param {boolean} earlier */
function drawCard({ caller, what, below, lines }, { x, y }, width, earlier) {
  const { task, state = 'running' } = caller, call = callOf(caller), room = width - 2 * GAP
  const text = (/** @type {string} */ looks, /** @type {number} */ line, content = '', most = room) => line > lines ? undefined
    : draw('text', { class: looks, x: looks === 'result' ? width - GAP : GAP, y: line * LINE - 1 }, shortenTo(content, TEXT, most))
  const [name, whole] = headOf(caller), result = call && below.length > 0 ? SIGNS[call.outcome] : whole
  const title = shortenTo(name, TEXT, room - Math.min(widthOf(result, TEXT), room / 2) - GAP)
  const tone = state !== 'running' ? 'gone' : earlier ? 'earlier' : call?.outcome ?? ''
  return draw('g', { class: `caller ${tone}`, 'data-name': caller.name, transform: `translate(${x} ${y})` },
    draw('rect', { width, height: heightOf(lines), rx: task ? 1 : 10 }), text('who', 1, title),
    text('result', 1, result, Math.ceil(room - widthOf(title, TEXT) - GAP)),
    ...what.map((line, i) => text('what', 2 + i, line)),
    ...below.length > 0 ? below.map((line, i) => text('long', 2 + what.length + i, line))
      : [text('how', 2 + what.length, call && detailsOf(call, room))])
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
export function drawCallers(picture, scene, { frame: [, , , room], cardsLeft, cardsWidth }) {
  const layer = layers.get(picture) ?? { arrows: draw('g'), cards: draw('g', { class: 'callers' }) }
  if (!layers.has(picture)) picture.nodes[0].element.before(layer.arrows, layer.cards)
  layers.set(picture, layer)
  const shown = scene.callers.recent(CARDS_MAX), width = cardsWidth - GAP
  const spareLines = Math.max(0, Math.floor((room + 1 - shown.length * (heightOf(2) + GAP)) / LINE))
  const cards = planCards(shown, width - 2 * GAP, spareLines)
  const heightOfAll = (/** @type {Card[]} */ some) => some.reduce((sum, card) => sum + heightOf(card.lines) + GAP, 0)
  const places = cards.map((_, i) => ({ x: cardsLeft + GAP / 2, y: heightOfAll(cards.slice(0, i)) - heightOfAll(cards) / 2 + GAP / 2 }))
  layer.cards.replaceChildren(...cards.map((card, i) => drawCard(card, places[i], width, isEarlier(card.caller, scene))))
  layer.arrows.replaceChildren(...cards.flatMap(({ caller, lines }, i) => {
    const call = callOf(caller)
    if (!call || isEarlier(caller, scene)) return []
    const node = (call.outcome !== 'ok' || scene.nodes[call.to - 1]?.running) && picture.places[call.to - 1]
    return node ? [drawArrow({ x: places[i].x + width, y: places[i].y + heightOf(lines) / 2 }, node, call, picture.places)] : []
  }))
}
