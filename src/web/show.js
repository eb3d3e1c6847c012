// Starts the live show: follows the lines of a running script or of `tidelock dev`, and sends what the presenter does.
import { prefixOf } from './clusters.js'
import { make, setText } from './dom.js'
import { Scene, textOf } from './scene.js'
import { drawTimeline, secondsOf } from './timeline.js'
import { byId, say, showSpeed, Viewer, worldOf } from './viewer.js'

const TICK_MS = 200, RETRY_MS = 1000, REFUSAL_MS = 5000
const SPAN_MS = 10000, WINDOW_MS = 120000 // the timeline grows in steps of the first, up to the second

const viewer = new Viewer(byId('viewer'), { node: openMenu, link: toggleLink })
let scene = new Scene(), connected = false, frame = 0
let heardAt = 0 // by performance.now(): when the last line arrived
let refusal = { text: '', until: 0 }

/** @param {string} action @param {object} [fields] */
async function control(action, fields) {
  if (!connected || scene.verdict) return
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
  if (!connected || scene.verdict) return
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

function showStatus() {
  const { verdict, prompt } = scene, status = byId('status')
  if (verdict) say(status, verdict.ok ? 'good' : 'bad', verdict.ok ? 'The script has ended.' : `The script has failed: ${verdict.text}`)
  else if (!connected) say(status, 'lost', 'No connection to the script. Trying again …')
  else if (performance.now() < refusal.until) say(status, 'bad', refusal.text)
  else if (prompt) say(status, 'prompt', textOf(prompt.text ?? ''))
  else say(status, '', 'Click a node to kill, pause or start it. Click a link to cut or reconnect it.')
  byId('continue').hidden = !prompt || !connected
  for (const id of ['hold', 'step', 'speed', 'heal']) byId(id).disabled = !connected || verdict !== undefined
}

// An idle cluster sends no lines, so the page advances the clock in between.
function showTime() {
  const speed = !connected || scene.verdict || scene.pace?.paused ? 0 : scene.pace?.speed ?? 1
  const now = scene.at + (performance.now() - heardAt) * speed
  const end = scene.verdict ? Math.max(1, now) : (Math.floor(now / SPAN_MS) + 1) * SPAN_MS
  setText(byId('clock'), secondsOf(now, scene.pace?.paused ? 3 : 1))
  drawTimeline(byId('timeline'), scene.active, { begin: scene.verdict ? 0 : Math.max(0, end - WINDOW_MS), now, end })(now)
  showStatus()
}

function show() {
  frame = 0
  document.title = textOf(scene.cluster?.title ?? 'tidelock')
  setText(byId('title'), document.title)
  setText(byId('world'), worldOf(scene))
  setText(byId('hold'), scene.pace?.paused ? 'Play' : 'Hold')
  byId('save').hidden = !scene.saves
  byId('pace').hidden = scene.cluster?.mode !== 'sim'
  if (document.activeElement !== byId('speed')) showSpeed(scene.pace?.speed ?? 1)
  viewer.show(scene)
  showStatus()
}

// The page also reconnects after the end, so it follows the next run on the same port.
function connect() {
  const source = new EventSource('events')
  source.addEventListener('message', ({ data }) => {
    if (!connected) scene = new Scene() // every connection begins with the lines so far
    connected = true
    for (const line of JSON.parse(data)) {
      if (line.kind === 'cluster' && !line.cluster) scene = new Scene()
      scene.add(line)
      heardAt = performance.now()
    }
    frame ||= requestAnimationFrame(show)
  })
  source.addEventListener('error', () => {
    connected = false
    source.close()
    setTimeout(connect, RETRY_MS)
  })
}

/** @param {KeyboardEvent} event */
function onKey(event) {
  const { key } = event, focused = document.activeElement
  if (event.defaultPrevented || event.repeat || event.altKey || event.ctrlKey || event.metaKey || focused?.matches('select')) return
  if ((key === ' ' || key === 'Enter') && focused?.matches('button, a')) return
  const button = byId([' ', 'Enter', 'ArrowRight', 'PageDown'].includes(key) ? 'continue' : { p: 'hold', s: 'step' }[key] ?? '')
  if (!button?.offsetParent) return
  event.preventDefault()
  button.click()
}

for (const id of ['continue', 'step', 'heal']) byId(id).addEventListener('click', () => control(id))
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
setInterval(showTime, TICK_MS)
connect()
