// Starts the live show: follows the lines of a running script or of `tidelock dev`, and sends what the presenter does.
import { prefixOf } from './clusters.js'
import { make, setText } from './dom.js'
import { SLOW } from './messages.js'
import { Scene, textOf } from './scene.js'
import { listenToKeys, stopsOf } from './story.js'
import { drawTimeline, secondsOf } from './timeline.js'
import { byId, say, showSpeed, Viewer, worldOf } from './viewer.js'

const TICK_MS = 200, FRAME_MS = 25, RETRY_MS = 1000, REFUSAL_MS = 5000
const SPAN_MS = 10000, WINDOW_MS = 120000 // the timeline grows in steps of the first, up to the second
const LINES_MAX = 300000 // beyond this, the page connects again, and gets the server's thinned lines

const viewer = new Viewer(byId('viewer'), { node: openMenu, link: toggleLink })
let scene = new Scene(), connected = false, frame = 0
/** @type {import('./scene.js').Line[]} */ let lines = []
/** @type {number[]} */ let stops = []
/** @type {{ stop: number, scene: Scene } | undefined} the earlier prompt that Back has gone to. The script runs on meanwhile. */ let past
let heardAt = 0 // by performance.now(): when the last line arrived
let refusal = { text: '', until: 0 }

/** @param {string} action @param {object} [fields] */
async function control(action, fields) {
  if (!connected || scene.verdict || past) return
  const body = JSON.stringify({ do: action, ...fields })
  const answer = await fetch('control', { method: 'POST', headers: { 'Content-Type': 'application/json' }, body }).catch(() => undefined)
  if (answer?.ok) return
  const reason = await answer?.json().then(refused => refused.reason, () => answer.statusText) ?? 'the script does not answer'
  refusal = { text: `Cannot ${action}: ${reason}`, until: performance.now() + REFUSAL_MS }
  showStatus()
}

/** @param {number} a @param {number} b */
function toggleLink(a, b, cluster = 1) {
  const one = scene.clusters[cluster - 1]
  control(one.isCut(a, b) || one.isCut(b, a) ? 'reconnect' : 'cut', { a, b, cluster })
}

/** @param {number} id @param {boolean} byKey */
function openMenu(id, byKey, cluster = 1) {
  if (!connected || scene.verdict || past) return
  const { running, paused } = scene.clusters[cluster - 1].nodes[id - 1], menu = byId('menu')
  const box = byId(`${prefixOf(cluster)}node-${id}`).querySelector('.body').getBoundingClientRect()
  const actions = !running ? ['start'] : ['kill', paused ? 'resume' : 'pause']
  menu.replaceChildren(...actions.map(name => make('button', { type: 'button', name, click() {
    menu.hidePopover()
    control(name, { node: id, cluster })
  } }, `${name[0].toUpperCase()}${name.slice(1)} node ${id}`)))
  menu.showPopover()
  menu.style.left = `${Math.min(box.right + 8, document.documentElement.clientWidth - menu.offsetWidth - 8)}px`
  menu.style.top = `${box.top}px`
  if (byKey) menu.firstChild.focus()
}

// After a click, the prompt that still waits is in the past too.
const pastStops = () => scene.prompt && scene.clicks.length === 0 ? stops.slice(0, -1) : stops

/** Shows the run as it was at a prompt. @param {number} [stop] undefined: the present */
function visit(stop) {
  past = stop === undefined ? undefined : { stop, scene: new Scene() }
  for (const line of lines.slice(0, stop ?? 0)) past?.scene.add(line)
  show()
  showTime()
}

function showStatus() {
  if (frame) return // the pending frame shows the status together with its picture
  const { verdict, prompt } = scene, status = byId('status')
  if (past) say(status, 'past', textOf(past.scene.prompt?.text ?? ''))
  else if (verdict) say(status, verdict.ok ? 'good' : 'bad', verdict.ok ? 'The script has ended.' : `The script has failed: ${verdict.text}`)
  else if (!connected) say(status, 'lost', 'No connection to the script. Trying again …')
  else if (performance.now() < refusal.until) say(status, 'bad', refusal.text)
  else if (prompt) say(status, 'prompt', textOf(prompt.text ?? ''))
  else say(status, '', scene.isGuarded ? '' : 'Click a node to kill, pause or start it. Click a link to cut or reconnect it.')
  byId('back').hidden = byId('continue').hidden = stops.length === 0
  byId('back').disabled = !(pastStops()[0] < (past?.stop ?? Infinity))
  byId('continue').disabled = !past && !(prompt && connected)
  for (const id of ['hold', 'step', 'speed', 'heal']) byId(id).disabled = !connected || Boolean(verdict ?? past)
}

// An idle cluster sends no lines, so the page advances the clock in between.
function timeNow() {
  const speed = !connected || scene.verdict || scene.pace?.paused ? 0 : scene.pace?.speed ?? 1
  return scene.at + (performance.now() - heardAt) * speed
}

function showTime() {
  const now = timeNow()
  const end = scene.verdict ? Math.max(1, now) : (Math.floor(now / SPAN_MS) + 1) * SPAN_MS
  const begin = scene.verdict || past ? 0 : Math.max(0, end - WINDOW_MS)
  setText(byId('clock'), scene.pace?.paused && !past ? `${secondsOf(now, 3)} · held` : secondsOf(past?.scene.at ?? now, 1))
  drawTimeline(byId('timeline'), scene.active, { begin, now, end })(past?.scene.at ?? now)
  showStatus()
}

function showMessages() {
  const speed = scene.pace?.speed ?? 1, paused = scene.pace?.paused
  const moves = connected && !scene.verdict && !past && (paused || speed <= SLOW)
  viewer.showMessages(past?.scene ?? scene, moves ? timeNow() : past?.scene.at)
  viewer.showTimers(past?.scene ?? scene, past?.scene.at ?? timeNow())
}

function show() {
  frame = 0
  const title = scene.title ?? 'tidelock'
  if (!byId('project')) document.title = title // dev's page is named after its project
  setText(byId('title'), title)
  setText(byId('world'), worldOf(scene))
  setText(byId('hold'), scene.pace?.paused ? 'Play' : 'Hold')
  byId('save').hidden = !scene.saves
  byId('pace').hidden = scene.cluster?.mode !== 'sim'
  if (document.activeElement !== byId('speed')) showSpeed(scene.pace?.speed ?? 1)
  viewer.show(past?.scene ?? scene)
  showStatus()
}

function reset() {
  scene = new Scene()
  lines = []
  stops = []
  past = undefined
}

// The page also reconnects after the end, so it follows the next run on the same port.
function connect() {
  const source = new EventSource('events')
  source.addEventListener('message', ({ data }) => {
    if (!connected) reset() // every connection begins with the lines so far
    connected = true
    for (const line of JSON.parse(data)) {
      if (line.kind === 'cluster' && !line.cluster) reset()
      scene.add(line)
      lines.push(line)
      if (line.kind === 'prompt') stops = stopsOf(lines)
      heardAt = performance.now()
    }
    frame ||= requestAnimationFrame(show)
    if (lines.length > LINES_MAX) reconnect(0)
  })
  source.addEventListener('error', () => reconnect(RETRY_MS))

  /** @param {number} delay */
  function reconnect(delay) {
    connected = false
    source.close()
    setTimeout(connect, delay)
  }
}

/** @param {KeyboardEvent} event */
function onKey(event) {
  const { key } = event, focused = document.activeElement
  if (event.defaultPrevented || event.repeat || event.altKey || event.ctrlKey || event.metaKey || focused?.matches('input, select')) return
  if ((key === ' ' || key === 'Enter') && focused?.matches('button, a')) return
  const button = byId([' ', 'Enter'].includes(key) ? 'continue' : { p: 'hold', s: 'step' }[key] ?? '')
  if (!button?.offsetParent) return
  event.preventDefault()
  button.click()
}

byId('back').addEventListener('click', () => visit(pastStops().filter(stop => stop < (past?.stop ?? Infinity)).at(-1)))
byId('continue').addEventListener('click', () => past ? visit(pastStops()[stops.indexOf(past.stop) + 1]) : control('continue'))
for (const id of ['step', 'heal']) byId(id).addEventListener('click', () => control(id))
byId('hold').addEventListener('click', () => control(scene.pace?.paused ? 'play' : 'hold'))
byId('speed').addEventListener('change', () => {
  control('speed', { speed: Number(byId('speed').value) })
  byId('speed').blur()
})
// A click must not move the focus: the presenter's next Space would repeat it instead of continuing.
addEventListener('mousedown', event => {
  if (event.target instanceof Element && event.target.closest('button, a, [role=button]')) event.preventDefault()
})
addEventListener('keydown', onKey)
listenToKeys()
setInterval(showTime, TICK_MS)
setInterval(showMessages, FRAME_MS)
connect()
