// Draws the history of a scene: each node's roles over time, steps, faults, changes, and the outcomes of calls.
import { draw } from './dom.js'
import { classOfRole } from './picture.js'
import { widthOf } from './text_width.js'

const TEXT = 14, LEFT = 58, TOP = 22, CALLS = 36, COLUMN = 4, TICK = 64 // in the figure's units, which grow with its type

export const secondsOf = (ms, digits = 3) => `${(ms / 1000).toFixed(digits)} s`

const titled = (tag, attributes, title) => draw(tag, attributes, draw('title', {}, title))

// Ticks stand at multiples of 1, 2 or 5 times a power of ten.
function drawAxis({ begin, end, x, bottom }) {
  const least = (end - begin) * TICK / (x(end) - LEFT), unit = 10 ** Math.floor(Math.log10(least))
  const step = [1, 2, 5, 10].map(times => times * unit).find(one => one >= least), first = Math.ceil(begin / step)
  return Array.from({ length: Math.floor(end / step) - first + 1 }, (_, i) => (first + i) * step).flatMap(at => [
    draw('line', { x1: x(at), x2: x(at), y1: TOP - 4, y2: bottom, class: 'axis' }),
    draw('text', { x: x(at), y: 14, class: 'tick', 'text-anchor': x(end) - x(at) < TICK / 3 ? 'end' : 'middle' },
      `${Number((at / 1000).toFixed(4))} s`)])
}

function drawNode({ begin, now, x, lane }, { id, spans }) {
  const y = TOP + (id - 1) * lane, baseline = y + lane / 2 + 3
  const shown = spans.filter(({ to = now, role }) => to >= begin && role !== 'not started')
  return [draw('text', { x: 0, y: baseline }, `node ${id}`), ...shown.flatMap(({ from, to = now, role, term }) => {
    const width = Math.max(1, x(to) - x(from))
    const bar = titled('rect', { x: x(from), y, width, height: lane - 3, class: classOfRole(role) },
      `node ${id}: ${role}${term === undefined ? '' : `, term ${term}`}, ${secondsOf(from)} to ${secondsOf(to)}`)
    const label = role === 'leader' ? `leader, term ${term}` : role === 'follower' ? '' : role
    const fitting = [label, role === 'leader' ? `term ${term}` : ''].find(one => one && width > widthOf(one, TEXT) + 8)
    return fitting ? [bar, draw('text', { x: x(from) + 6, y: baseline, class: `label ${classOfRole(role)}` }, fitting)] : [bar]
  })]
}

function drawCalls({ begin, x, bottom }, slots) {
  const columns = new Map()
  for (const [at, counts] of slots) {
    if (at < begin) continue
    const place = Math.floor(x(at) / COLUMN) * COLUMN
    if (!columns.has(place)) columns.set(place, { ok: 0, refused: 0, unknown: 0 })
    for (const outcome in counts) columns.get(place)[outcome] += counts[outcome]
  }
  const most = Math.max(...[...columns.values()].map(({ ok, refused, unknown }) => ok + refused + unknown))
  return [draw('text', { x: 0, y: bottom - 10 }, 'calls'), ...[...columns].flatMap(([place, counts]) => {
    let base = bottom
    return Object.entries(counts).filter(([, count]) => count > 0).map(([outcome, count]) => {
      const height = Math.max(outcome === 'ok' ? 1 : 4, count / most * (CALLS - 6))
      return titled('rect', { x: place, y: base -= height, width: COLUMN - 0.5, height, class: outcome }, `${count} ${outcome}`)
    })
  })]
}

function drawMark({ x, lane, bottom }, { at, node, sort, text }) {
  const y1 = node ? TOP + (node - 1) * lane - 1 : TOP - 4, y2 = node ? y1 + lane - 1 : bottom
  const title = `${secondsOf(at)} ${text}`
  return sort === 'change' ? titled('path', { d: `M${x(at) - 4} ${y1 - 1}h8l-4 7z`, class: sort }, title)
    : titled('line', { x1: x(at), x2: x(at), y1, y2, class: sort }, title)
}

// Draws the time from `begin` to `end` into a figure, at its width. Open spans last until `now`. A click calls choose(ms), if given.
// Returns a function that marks a moment.
export function drawTimeline(figure, scene, { begin, now, end }, choose) {
  const scale = parseFloat(getComputedStyle(figure).fontSize) / TEXT
  const width = Math.max(280, figure.getBoundingClientRect().width / scale), lane = scene.nodes.length > 5 ? 17 : 21
  const x = at => LEFT + Math.max(0, at - begin) / (end - begin) * (width - LEFT - 1)
  const frame = { begin, now, end, x, lane, bottom: TOP + scene.nodes.length * lane + CALLS }
  const moment = draw('line', { y1: TOP - 4, y2: frame.bottom, class: 'moment' })
  // Not a click: while a recording plays, the drawing is replaced before the button is released.
  const mousedown = event => choose?.(begin + Math.max(0, event.offsetX / scale - LEFT) / (width - LEFT - 1) * (end - begin))
  const svg = draw('svg', { viewBox: `0 0 ${width} ${frame.bottom + 1}`, role: 'img', 'aria-label': 'The run over time', mousedown })
  const parts = [drawAxis(frame), ...scene.nodes.map(node => drawNode(frame, node)), drawCalls(frame, scene.slots),
    scene.marks.filter(mark => mark.at >= begin).map(mark => drawMark(frame, mark)), [moment]]
  for (const part of parts) svg.append(...part)
  figure.replaceChildren(svg)
  return at => ['x1', 'x2'].forEach(name => moment.setAttribute(name, x(at)))
}
