// Starts the page that plays a recorded run, and lists the lines around the moment. A report is this page with its recording inside.
import { make, setText } from './dom.js'
import { SLOW } from './messages.js'
import { readLines } from './recording.js'
import { Scene, textOf } from './scene.js'
import { listenToKeys, resumeAt, stopsOf } from './story.js'
import { drawTimeline, secondsOf } from './timeline.js'
import { byId, say, showSpeed, Viewer, worldOf } from './viewer.js'

const BEFORE = 40, AFTER = 160 // lines shown around the moment
const LINE_MAX = 500 // characters
const BYTES_MAX = 256 * 1024 * 1024
const FRAME_MS = 40

// Kinds of lines that one can leave out; the others are few.
const GROUPS = {
  requests: ['request', 'reply', 'begin', 'end'],
  messages: ['message', 'timer', 'send', 'receive', 'lose', 'hold', 'double'],
  log: ['write', 'synced', 'read', 'marked', 'compacted', 'commit', 'apply', 'applied', 'taken', 'installed', 'check', 'progress', 'shown',
    'unsynced'],
}

const viewer = new Viewer(byId('viewer'))
const boxes = Object.keys(GROUPS).map(name => make('input', { type: 'checkbox', name, checked: name === 'requests', change: filterLines }))
let run // { lines, whole: the scene after all lines, begin, end, stops, speedChanges, isStory, summary: looks and text of the headline }
let moment // { at, scene, count: of the lines in that scene }
let listed, mark, timer
let chosenSpeed // the reader's, to which that of a step yields

// Texts, and what has the name of its kind, say enough without their names.
function fieldText([name, value], kind) {
  if (typeof value === 'boolean') return value ? name : `not ${name}`
  const text = typeof value === 'string' ? value : JSON.stringify(value)
  return typeof value === 'string' || name === kind || name === 'args' ? text : `${name} ${text}`
}

function wordsOf({ at, node, kind, ...fields }) {
  const rest = Object.entries(fields).map(field => fieldText(field, kind)).join(', ')
  return [make('small', {}, secondsOf(at)), ' ', node === undefined ? '' : `node ${node} `, make('b', {}, kind), ' ',
    rest.length <= LINE_MAX ? rest : `${rest.slice(0, LINE_MAX)} …`]
}

function showLines() {
  const found = listed.findIndex(line => line.at >= moment.at), place = found < 0 ? listed.length - 1 : found
  const from = Math.max(0, place - BEFORE)
  const items = listed.slice(from, place + AFTER).filter(line => !hidesEnding() || line.at <= moment.at).map((line, i) =>
    make('li', { class: line.kind, 'aria-current': from + i === place && 'true' }, ...wordsOf(line)))
  byId('lines').replaceChildren(...items)
  byId('lines').scrollTop = items.length > 0 ? (items[place - from] ?? items.at(-1)).offsetTop - byId('lines').offsetTop - 60 : 0
}

function filterLines() {
  const hidden = boxes.filter(box => !box.checked).flatMap(box => GROUPS[box.name])
  listed = run.lines.filter(line => !hidden.includes(line.kind))
  showLines()
}

const speedNow = () => chosenSpeed ?? moment.scene.speeds.at(-1) ?? 1

// Whoever opens a failure or a simulator's seed is searching it, and needs the whole run at once.
const hidesEnding = () => run.isStory && moment.count < run.lines.length

// Several prompts can have one time, so a stop is a number of lines. Shows the scene at a time, but after at most `most` lines.
function seek(at, most = Infinity) {
  at = Math.min(at, run.lines[most - 1]?.at ?? at)
  if (!moment || at < moment.at || most < moment.count) moment = { scene: new Scene(), count: 0 }
  moment.at = Math.min(at, run.end)
  moment.scene.node(run.whole.nodes.length)
  while (moment.count < most && run.lines[moment.count]?.at <= moment.at) moment.scene.add(run.lines[moment.count++])
  const { prompt } = moment.scene
  say(byId('headline'), ...prompt ? ['prompt', textOf(prompt.text ?? '')] : hidesEnding() ? ['', ''] : run.summary)
  viewer.show(moment.scene)
  viewer.showMessages(moment.scene, !timer || speedNow() <= SLOW ? moment.at : undefined)
  viewer.showTimers(moment.scene, moment.at)
  if (document.activeElement !== byId('speed')) showSpeed(speedNow())
  byId('back').disabled = moment.at <= run.begin && !(moment.count > run.stops[0])
  byId('continue').disabled = moment.count === run.lines.length
  if (run.isStory || !mark) showTimeline()
  else mark(moment.at)
  byId('moment').value = moment.at
  setText(byId('clock'), secondsOf(moment.at, 2))
  if (byId('lines').getBoundingClientRect().top < innerHeight || !timer) showLines()
}

function pause() {
  timer = clearInterval(timer)
  setText(byId('play'), 'Play')
}

function playOrPause() {
  if (timer) {
    pause()
    return showLines()
  }
  if (moment.count === run.lines.length) seek(run.begin, 1)
  const stop = nextStop()
  if (run.stops.includes(moment.count)) seek(resumeAt(run.lines, moment.count), stop)
  let last = performance.now()
  timer = setInterval(() => {
    const at = moment.at + (performance.now() - last) * speedNow()
    const change = run.speedChanges.find(count => count > moment.count && count < (stop ?? Infinity)) // one frame could skip a slow step
    last = performance.now()
    if (!change && at >= (run.lines[stop - 1]?.at ?? run.end)) pause()
    seek(at, change ?? stop)
  }, FRAME_MS)
  setText(byId('play'), 'Pause')
}

function choose(at, most) {
  pause()
  seek(at, most)
}

const nextStop = () => run.stops.find(stop => stop > moment.count)

// Next plays up to the next prompt. A second Next, or a reader who prefers no motion, goes there at once.
function goNext() {
  if (timer || isStill()) choose(run.end, nextStop())
  else playOrPause()
}

function goBack() {
  choose(run.end, run.stops.findLast(stop => stop < moment.count) ?? 1)
}

const isStill = () => matchMedia('(prefers-reduced-motion: reduce)').matches

function showTimeline() {
  if (!run) return
  const [scene, now] = hidesEnding() ? [moment.scene, moment.at] : [run.whole, run.end]
  mark = drawTimeline(byId('timeline'), scene, { begin: run.begin, now, end: run.end }, choose)
  mark(moment.at)
}

function showParts(visible) {
  for (const id of ['viewer', 'player', 'shown']) byId(id).hidden = !visible
  for (const id of ['back', 'continue']) byId(id).hidden = !visible || run.stops.length === 0
  byId('help').hidden = visible
}

function showRun(text, name) {
  const lines = readLines(text), whole = new Scene(), begin = lines[0].at
  for (const line of lines) whole.add(line)
  whole.finish()
  const { verdict, totals, nodes } = whole, failed = verdict?.ok === false
  const speedChanges = lines.flatMap((line, i) => line.what === 'step' && line.speed || line.kind === 'step_end' ? [i + 1] : [])
  run = { lines, whole, begin, end: Math.max(begin + 1, whole.at), stops: stopsOf(lines), speedChanges }
  run.isStory = whole.cluster !== undefined && !failed
  moment = undefined
  mark = undefined
  chosenSpeed = undefined
  listed = []
  document.title = textOf(name ?? whole.cluster?.title ?? 'A recorded run')
  setText(byId('title'), document.title)
  setText(byId('world'), worldOf(whole))
  run.summary = [failed ? 'bad' : verdict ? 'good' : '', failed ? `Failed at ${secondsOf(verdict.at)}: ${verdict.text}`
    : `${nodes.length} node${nodes.length === 1 ? '' : 's'}, ${secondsOf(run.end - begin, 1)}; `
      + `requests: ${totals.ok} ok, ${totals.refused} refused, ${totals.unknown} unknown`]
  showParts(true)
  Object.assign(byId('moment'), { min: Math.floor(begin), max: Math.ceil(run.end) })
  choose(failed ? verdict.at : begin, failed ? undefined : run.stops[0])
  filterLines()
}

async function open(file) {
  pause()
  try {
    if (file.size > BYTES_MAX) throw new Error(`it has more than ${BYTES_MAX / 1024 / 1024} MiB`)
    showRun(await file.text(), file.name)
  } catch (error) {
    run = undefined
    showParts(false)
    say(byId('headline'), 'bad', `${file.name} cannot be shown: ${error.message}.`)
  }
}

showSpeed(1)
byId('kinds').append(...boxes.map(box => make('label', {}, box, ' ', box.name)))
byId('file').addEventListener('change', event => event.target.files[0] && open(event.target.files[0]))
byId('moment').addEventListener('input', event => choose(event.target.valueAsNumber))
byId('speed').addEventListener('change', event => {
  chosenSpeed = Number(event.target.value)
  event.target.blur()
})
byId('play').addEventListener('click', playOrPause)
byId('back').addEventListener('click', goBack)
byId('continue').addEventListener('click', goNext)
listenToKeys()
// What has been clicked must not keep the focus, or it would take Space and the arrows for itself. An open menu needs the focus.
addEventListener('click', () => document.activeElement.matches('select, :focus-visible') || document.activeElement.blur())
addEventListener('keydown', event => {
  if (event.key !== ' ' || !run || event.target.matches('button, select, input:not([type=range])')) return
  event.preventDefault()
  playOrPause()
})
addEventListener('dragover', event => event.preventDefault())
addEventListener('drop', event => {
  event.preventDefault()
  if (event.dataTransfer.files[0]) open(event.dataTransfer.files[0])
})
new ResizeObserver(() => requestAnimationFrame(showTimeline)).observe(byId('history'))

if (byId('recording')) {
  byId('open').hidden = true
  showRun(byId('recording').textContent)
  if (run.whole.verdict?.ok !== false && !isStill() && !moment.scene.prompt) playOrPause()
}
