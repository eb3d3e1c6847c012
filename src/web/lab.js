// The lab: loads the core, opens what the address names, and connects the controls.
// Addresses: #NAME is a lesson or a part of the tour, #lessons their list, #free/SEED/NODES[/unsafe] free play.
import { make, setText } from './dom.js'
import { showChosen } from './lab_chosen.js'
import { loadCore } from './lab_core.js'
import { listLessons, listSource, markSource, showStory, showText } from './lab_guide.js'
import { showLogs } from './lab_logs.js'
import { LabPicture } from './lab_picture.js'
import { actions, freePlay, Play } from './lab_play.js'
import { sayCluster } from './lab_words.js'

const BEAT_MS = 420, FRAME_MS_MAX = 100, EVENTS_A_FRAME = 200
const UNSAFE_PART = 'tour_3_rule_off'
const KEPT_PLAY = 'tidelock.lab.play' // in sessionStorage

const byId = id => document.getElementById(id)
const still = matchMedia('(prefers-reduced-motion: reduce)')

let core, lessons, tour // loaded once
let play, kind, picture // kind: 'tour', 'recommended', 'lesson' or 'free'
let chosen = {}, beatTimer
let clock // while the clocks run: { now: the time that is shown, last: that of the last frame, frame }

async function get(name) {
  const answer = await fetch(name)
  if (answer.ok) return answer
  if (name === 'lab.wasm' && answer.status === 404) throw new Error('This tidelock was built without the lab. In its source, type: make lab')
  throw new Error(answer.status === 404 ? 'There is no such lesson. Choose one under "Lessons".' : await answer.text())
}

// --- showing ---

const partOfTour = () => tour.findIndex(part => part.name === play.lesson.name)
const isAtEnd = () => play.at === play.moves.length - 1
const isByHand = () => kind === 'free' || play.left !== undefined

function showControls() {
  const ends = !isByHand() && isAtEnd(), more = kind === 'tour' && partOfTour() < tour.length - 1
  setText(byId('next'), !ends ? 'Next' : more ? 'Next part' : kind === 'tour' ? 'Free play' : 'Lessons')
  byId('back').setAttribute('aria-disabled', play.at === 0 && !(kind === 'tour' && partOfTour() > 0))
  Object.assign(byId('slider'), { max: play.moves.length - 1, value: play.at })
  setText(byId('place'), isByHand() ? `move ${play.at - (play.left ?? 0)}` : `step ${play.at + 1} of ${play.moves.length}`)
  byId('return').hidden = kind === 'free' || play.left === undefined
  setText(byId('go'), clock ? 'Pause' : 'Run clocks')
  byId('picture').classList.toggle('running', clock !== undefined)
}

function show() {
  const { view } = play, asks = kind === 'tour' && !isByHand() && play.pending.length === 0 && play.moves[play.at].text.includes('Your turn:')
  const wanted = asks ? play.moves[play.at + 1].code : undefined, target = wanted?.split(' ')[1]
  picture.show(play, chosen, target && `${target.includes('-') ? 'link' : 'node'}-${target}`)
  showTime()
  showLogs(byId('logs'), view, play.before)
  showChosen(byId('chosen'), view, chosen, act, wanted)
  showText(play, kind)
  showStory(play, kind)
  markSource(play)
  showControls()
  setText(byId('state'), sayCluster(view))
  setText(byId('broken'), view.broken ? `A check failed: ${view.broken.replace(/entry \((\d+)\)$/, 'entry (index $1)')}` : '')
  byId('play').ariaBusy = play.pending.length > 0
}

function showTime() {
  picture.move(play, clock?.now ?? core.now)
  setText(byId('time'), `${((clock?.now ?? core.now) / 1000).toFixed(2)} s`)
}

// Shows the pending calls of a step, a round of messages at a time.
function showBeats() {
  clearTimeout(beatTimer)
  if (still.matches) play.finish()
  else play.beat()
  show()
  if (play.pending.length > 0) beatTimer = setTimeout(showBeats, BEAT_MS)
}

// --- the clocks ---

function frame(time) {
  const at = play.at
  clock.now += Math.min(FRAME_MS_MAX, time - (clock.last ?? time)) * byId('speed').value
  clock.last = time
  let count = 0
  while (count < EVENTS_A_FRAME && play.tick(clock.now)) count++
  if (count === EVENTS_A_FRAME) clock.now = core.now
  if (play.isFull || core.ended || play.view.broken && !clock.wasBroken) clock = undefined
  else clock.frame = requestAnimationFrame(frame)
  if (play.at !== at || !clock) show()
  else showTime()
}

// Brings the cores to the time that is shown.
function catchUp() {
  play.finish()
  if (clock) play.advance(Math.floor(clock.now))
}

function pause() {
  clearTimeout(beatTimer)
  if (!play) return
  catchUp()
  if (clock) cancelAnimationFrame(clock.frame)
  clock = undefined
}

function runOrPause() {
  const ran = clock !== undefined
  pause()
  if (!ran) clock = { now: core.now, frame: requestAnimationFrame(frame), wasBroken: play.view.broken !== undefined }
  show()
}

// --- what the user does ---

// makeAction(view) returns one of `actions`, or nothing if it is too late for it.
function act(makeAction) {
  if (!play) return // the last one is still shown while the next one loads
  catchUp()
  const action = makeAction(play.view)
  if (action && clock) play.move(action.code, action.work)
  else if (action) play.act(action)
  showBeats()
}

function choose(what, byKey) {
  if (!play) return
  if (what.message) pause()
  chosen = what
  show()
  byId('chosen').scrollIntoView({ block: 'nearest' }) // on a narrow screen its buttons may be below the edge
  if (byKey) byId('chosen').querySelector('button')?.focus()
}

function toggleLink(a, b) {
  act(({ nodes }) => nodes[a - 1].cut.includes(b) || nodes[b - 1].cut.includes(a) ? actions.heal(a, b) : actions.cut(a, b))
}

function seek(to) {
  if (!play) return
  pause()
  play.seek(to)
  picture.forget()
  chosen = { node: chosen.node }
  show()
}

function oneEvent() {
  pause()
  play.tick()
  show()
}

function next() {
  const hurried = play.pending.length > 0
  pause()
  if (hurried) return show()
  if (!isAtEnd()) {
    play.begin()
    return showBeats()
  }
  if (isByHand()) return oneEvent()
  location.hash = kind === 'tour' ? tour[partOfTour() + 1]?.name ?? 'free' : 'lessons'
}

function back() {
  pause()
  if (play.at > 0) seek(play.at - 1)
  else if (kind === 'tour' && partOfTour() > 0) location.hash = tour[partOfTour() - 1].name
}

function returnToLesson() {
  seek(play.left)
  byId('next').focus()
}

function save() {
  pause()
  show()
  const href = URL.createObjectURL(new Blob([play.scenario()], { type: 'text/plain' }))
  make('a', { href, download: `${play.lesson.name}_played.txt` }).click()
  setTimeout(() => URL.revokeObjectURL(href), 60000)
}

function newPlay(event) {
  event.preventDefault()
  const address = `#free/${byId('seed').valueAsNumber}/${byId('nodes').value}${byId('unsafe').checked ? '/unsafe' : ''}`
  if (location.hash === address) open()
  else location.hash = address
}

function onKey(event) {
  const use = { ArrowRight: next, ArrowLeft: back, p: runOrPause, e: oneEvent }[event.key]
  if (!use || !play || event.altKey || event.ctrlKey || event.metaKey || event.target.matches('input, select, #logs')) return
  event.preventDefault()
  use()
}

// --- opening what the address names ---

function begin(lesson, title, unsafe) {
  play = new Play(core, lesson, unsafe)
  chosen = {}
  picture = new LabPicture(byId('picture'), core.options.nodes,
    { node: (node, byKey) => choose({ node }, byKey), message: (message, byKey) => choose({ message }, byKey), link: toggleLink })
  setText(byId('title'), title)
  byId('rule').hidden = !unsafe
  byId('parts').replaceChildren(...kind === 'tour' ? tour.map((part, i) => make('a',
    { href: `#${part.name}`, title: part.title, 'aria-current': i === partOfTour() && 'step' }, String(i + 1))) : [])
  listSource(kind === 'lesson' ? lesson : { source: [] }, step => step > play?.left || seek(step))
  showPage(kind)
  scrollTo(0, 0) // where the text is
  show()
}

function beginFree([seedWord, nodesWord, unsafe]) {
  const within = (word, low, high, usual) => /^\d+$/.test(word) && word >= low && word <= high ? Number(word) : usual
  const seed = within(seedWord, 0, 2 ** 32 - 1, 1), nodes = within(nodesWord, 1, 7, 5)
  byId('seed').value = seed
  byId('nodes').value = nodes
  byId('unsafe').checked = unsafe === 'unsafe'
  kind = 'free'
  begin(freePlay(seed, nodes), 'Free play', unsafe === 'unsafe')
}

// page: a kind of play, 'lessons', or 'trouble' with a sentence.
function showPage(page, trouble = '') {
  document.body.dataset.page = page
  setText(byId('trouble'), trouble)
  for (const link of byId('modes').children) link.ariaCurrent = link.dataset.pages.split(' ').includes(page) ? 'page' : null
}

async function open() {
  const address = location.hash, [name, ...words] = (address.slice(1) || tour[0]?.name || 'free').split('/')
  pause()
  play = undefined
  if (name === 'lessons') return showPage('lessons')
  if (name === 'free') return beginFree(words)
  try {
    const lesson = await (await get(`lessons/${encodeURIComponent(name)}.json`)).json(), listed = lessons.find(one => one.name === name)
    if (location.hash !== address) return
    kind = listed?.tour ? 'tour' : listed?.rank ? 'recommended' : 'lesson'
    begin(lesson, listed?.label ?? lesson.name.replaceAll('_', ' '), name === UNSAFE_PART)
  } catch (error) {
    if (location.hash === address) showPage('trouble', error.message)
  }
}

// --- a free play across a reload ---

// A browser may refuse the storage, or have no room. A reload then starts a new play.
function withStorage(use) {
  try {
    return use(sessionStorage)
  } catch {
    return undefined
  }
}

function keepPlay() {
  withStorage(storage => storage.removeItem(KEPT_PLAY))
  if (kind !== 'free' || !play) return
  play.finish()
  const { moves, at, left, view } = play
  withStorage(storage => storage.setItem(KEPT_PLAY, JSON.stringify({ address: location.hash, moves, at, left, view })))
}

function resumePlay() {
  const { address, moves, at, left, view } = withStorage(storage => JSON.parse(storage.getItem(KEPT_PLAY))) ?? {}
  if (kind !== 'free' || address !== location.hash) return
  Object.assign(play, { moves, left })
  seek(at)
  if (JSON.stringify(play.view) !== JSON.stringify(view)) open() // the core has changed since, and the moves no longer fit it
}

async function start() {
  core = await loadCore(await (await get('lab.wasm')).arrayBuffer())
  const list = await (await get('lessons.json')).json() // `tidelock lab` sends { alone, lessons }
  lessons = list.lessons ?? list
  tour = lessons.filter(one => one.tour)
  byId('cluster-link').hidden = list.alone === true
  const clicks = { next, back, save, go: runOrPause, event: oneEvent, return: returnToLesson }
  for (const [id, use] of Object.entries(clicks)) byId(id).addEventListener('click', () => play && use())
  byId('slider').addEventListener('input', event => seek(event.target.valueAsNumber))
  byId('new').addEventListener('submit', newPlay)
  byId('search').addEventListener('input', () => listLessons(lessons))
  addEventListener('keydown', onKey)
  addEventListener('hashchange', open)
  listLessons(lessons)
  await open()
  resumePlay()
  addEventListener('pagehide', keepPlay)
}

start().catch(error => showPage('trouble', error.message))
