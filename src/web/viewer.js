// Shows a scene: the caption, the picture, each node's log and answers, calls, and changes. show.js and run.js add their own controls.
import { cardsSize, drawCallers, listCalls } from './calls.js'
import { Clusters } from './clusters.js'
import { make, setText, shorten } from './dom.js'
import { listEvents } from './event_list.js'
import { showFaults } from './faults.js'
import { listenToFocus, showFocus } from './focus.js'
import { drawLegend, drawLogs } from './logs.js'
import { listMessages, showMessages } from './messages.js'
import { hideOverlaps } from './overlaps.js'
import { showPanels, SKEW_MS } from './panels.js'
import { classOfRole } from './picture.js'
import { drawRegions, orderOf } from './regions.js'
import { textOf } from './scene.js'
import { layOut, Stage, TYPE } from './stage.js'
import { showNotes } from './story.js'
import { emsOf } from './text_width.js'

const PINS_SHARE = 0.5 // of the table's width, at most
const VOTE_EMS = 5.5
const WIDTH_STEP = 2 // widths in em are multiples of this, so that the layout stays put while a counter runs
const CAPTION_MAX = 64 // characters that fit a line in large type

/** @typedef {import('./scene.js').Scene} Scene */
/** @typedef {import('./scene.js').Node} Node */
/** @typedef {import('./scene.js').Line} Line */

/** @param {string} id @returns {any} */
export const byId = id => document.getElementById(id)

/** Returns the em that the longest text needs. @param {string[]} texts */
const roomFor = texts => Math.ceil(Math.max(0, ...texts.map(emsOf)) / WIDTH_STEP) * WIDTH_STEP

/** @param {number} [count] */
const numberOf = count => count?.toLocaleString('en') ?? '–'

/** @param {Line} [shown] */
const answerText = shown => !shown ? '' : shown.error ? textOf(shown.error).split(':')[0] : textOf(shown.value ?? undefined)

/** Returns the labels of the pins that have no panel. @param {Scene} scene */
const shortPins = ({ pins, longPins }) => new Map([...pins].filter(([pin]) => !longPins.has(pin)))

/** Says where a scene runs. @param {Scene} scene */
export const worldOf = ({ cluster }) => !cluster ? '' : cluster.mode === 'sim' ? `virtual time, seed ${cluster.seed}` : 'real processes'

/**
 * Returns a node's answer to a pinned query. It is `old` if the node cannot answer now, and `differs` from that of the most advanced node.
 * @param {Scene} scene @param {Node} node @param {number} pin
 */
function answerOf(scene, node, pin) {
  const ahead = scene.nodes.reduce((a, b) => b.answers.has(pin) && (b.commit ?? 0) > (a.commit ?? 0) ? b : a, node)
  const text = answerText(node.answers.get(pin)), old = scene.isStale(node)
  const differs = text !== answerText(ahead.answers.get(pin)) && scene.at - (node.answers.get(pin)?.at ?? 0) > SKEW_MS
  if (!old && node.answers.get(pin)?.error) return { text, looks: `answer failed ${differs ? 'differs' : ''}` }
  return { text, looks: `answer ${old ? 'old' : differs ? 'differs' : ''}` }
}

/** @param {Scene} scene @param {Node} node @param {HTMLElement[]} cells of its log @param {number[]} pins */
function rowOf(scene, node, cells, pins) {
  const role = scene.roleOf(node)
  const answers = pins.map(pin => answerOf(scene, node, pin))
  return make('tr', { id: `row-${node.id}`, class: classOfRole(role) },
    make('th', { scope: 'row' }, make('b', {}, String(node.id)), ' ', make('span', {}, role)),
    make('td', { class: 'vote' }, node.vote ? String(node.vote.voted) : '–'), ...cells,
    ...answers.map(({ text, looks }) => make('td', { class: looks, title: shorten(text) }, shorten(text))))
}

/**
 * Returns the em for the column of each pin: what its texts need, unless the logs would get too few.
 * @param {Scene} scene @param {Map<number, string>} pins @param {number} room
 */
function pinWidths(scene, pins, room) {
  const widths = [...pins].map(([pin, label]) =>
    1 + roomFor([label, ...scene.nodes.map(node => answerText(node.answers.get(pin)))].map(text => shorten(text))))
  let left = room * PINS_SHARE, most = 0
  for (const [i, width] of [...widths].sort((a, b) => a - b).entries()) {
    most = Math.min(width, left / (widths.length - i))
    left -= most
  }
  return widths.map(width => Math.min(width, most))
}

/** @param {Scene} whole @param {string[]} focus the parts in focus */
function showTable(whole, focus) {
  const scene = whole.active, table = byId('nodes'), isFocused = focus.length > 0, isPhone = matchMedia('(max-width: 56rem)').matches
  const padding = 2 * parseFloat(getComputedStyle(byId('logs')).paddingLeft) // the table itself is still as wide as its last columns
  const room = Math.round((byId('logs').clientWidth - padding) / parseFloat(getComputedStyle(table).fontSize))
  const pins = focus.includes('replicas') ? new Map() : shortPins(scene), widths = pinWidths(scene, pins, room)
  const who = roomFor(['9 follower', ...scene.nodes.map(node => `9 ${scene.roleOf(node)}`)]) + 0.5
  const beside = isPhone ? 0 : widths.reduce((a, b) => a + b, who + (isFocused ? 0 : VOTE_EMS)) // on a phone, a log has a line of its own
  const hasTwoLines = isPhone || scene.nodes.length <= 3 && !isFocused
  const { heads, rows } = drawLogs(scene, room - beside - 0.5, hasTwoLines)
  const head = (/** @type {string} */ name, /** @type {string} */ text, /** @type {number} */ width) => {
    const cell = make('th', { scope: 'col', class: name, title: text }, text)
    cell.style.setProperty('--ems', String(width))
    return cell
  }
  const pinHeads = [...pins.values()].map((label, i) => head('answer', shorten(label), widths[i]))
  const name = whole.labelOf(scene).replace(/: $/, '')
  table.classList.toggle('two-lines', hasTwoLines)
  table.replaceChildren(
    make('caption', { hidden: !name && !isFocused }, make('div', {}, make('b', {}, name || 'Logs'), isFocused ? drawLegend() : '')),
    make('thead', {}, make('tr', {}, head('who', 'node', who), head('vote', 'voted for', VOTE_EMS), ...heads, ...pinHeads)),
    make('tbody', {}, ...scene.nodes.map((node, i) => rowOf(scene, node, rows[i], [...pins.keys()]))))
}

/** @param {Scene} scene */
function showCalls(scene) {
  byId('totals').replaceChildren(...Object.entries(scene.totals).map(([outcome, count]) =>
    make('span', { class: count > 0 && outcome }, `${numberOf(count)} ${outcome === 'refused' ? 'failed' : outcome}`))) // or timed out
  listCalls(byId('calls'), scene)
}

export class Viewer {
  /** @param {HTMLElement} root @param {import('./picture.js').Handlers} [on] for clicks in the picture */
  constructor(root, on) {
    const list = (/** @type {string} */ id, /** @type {any[]} */ ...title) => make('section', {}, make('h3', {}, ...title), make('ol', { id }))
    root.prepend(make('div', { id: 'story' }, make('h2', { id: 'caption', 'aria-live': 'polite' }), make('ul', { id: 'notes' })),
      make('figure', { id: 'picture' }), make('div', { id: 'panels', hidden: true }),
      make('div', { id: 'facts' }, make('section', { id: 'logs' }, make('table', { id: 'nodes' })),
        make('div', { id: 'lists' }, list('pending', 'Messages'), list('calls', 'Calls', make('span', { id: 'totals' })),
          list('changes', 'Events', make('small', {}, 'newest first'))),
        make('section', { id: 'history' }, make('figure', { id: 'timeline' }))))
    this.clusters = new Clusters(byId('picture'), on)
    this.root = root
    const redraw = () => this.redraw()
    // What fits depends on the window, and on the room that messages, the timeline and the panels take.
    const observer = new ResizeObserver(() => requestAnimationFrame(redraw))
    for (const element of [root, byId('pending'), byId('history'), byId('picture')]) observer.observe(element)
    listenToFocus(redraw)
  }

  redraw() {
    if (!this.scene) return
    this.show(this.scene)
    this.showMessages(this.scene, this.messagesAt)
    this.showTimers(this.scene, this.timersAt ?? this.scene.at)
  }

  /** @param {Scene} scene */
  show(scene) {
    const leader = scene.active.nodes.filter(node => scene.active.roleOf(node) === 'leader').sort((a, b) => (b.term ?? 0) - (a.term ?? 0))[0]
    const leads = leader ? `Node ${leader.id} leads term ${leader.term}` : 'No node leads'
    setText(byId('caption'), shorten(scene.step || scene.labelOf(scene.active) + leads))
    byId('caption').classList.toggle('long', scene.step.length > CAPTION_MAX)
    const focus = showFocus(this.root, scene)
    this.root.classList.toggle('has-cards', scene.clusters.some(one => one.callers.byName.size > 0))
    showNotes(byId('notes'), scene)
    byId('facts').dataset.size = scene.nodes.length > 5 ? 'many' : scene.nodes.length > 3 ? 'some' : 'few'
    showTable(scene, focus)
    showCalls(scene.active)
    showPanels(byId('panels'), scene, focus)
    if (!byId('panels').hidden) showTable(scene, focus) // the panels have got the height that the logs leave, and may have changed their width
    listEvents(byId('changes'), scene)
    this.clusters.show(scene, (one, view) => this.showPicture(one, view, focus)) // last, because it gets the rest of the screen
    this.scene = scene
    dispatchEvent(new CustomEvent('scene', { detail: scene })) // for dev.js
  }

  /** @param {Scene} scene @param {number} [now] the moment whose messages are drawn; without it, none are */
  showMessages({ clusters, active }, now) {
    listMessages(byId('pending'), active, now)
    this.clusters.views.forEach(({ picture }, i) => picture && clusters[i] && showMessages(clusters[i], picture, now))
    this.messagesAt = now
  }

  /** A timer that a leader keeps resetting is a thin, full ring. @param {Scene} scene @param {number} now */
  showTimers({ clusters }, now) {
    this.timersAt = now
    this.clusters.views.forEach(({ picture }, i) => picture?.nodes.forEach((drawn, place) => {
      const node = clusters[i]?.nodes[place], timer = node?.paused ? undefined : node?.timer, reset = timer?.reset === true
      drawn.timer.classList.toggle('reset', reset)
      picture.showTimer(place + 1, reset ? 2 : timer?.timeout ? (timer.at + timer.left - now) / timer.timeout : 0)
    }))
  }

  /** @param {Scene} scene of one cluster @param {import('./clusters.js').View} view @param {string[]} focus */
  showPicture(scene, view, focus) {
    const count = scene.nodes.length, [pin] = focus.includes('replicas') ? [] : shortPins(scene).keys()
    const answers = scene.nodes.map(node => answerOf(scene, node, pin))
    const zones = scene.nodes.map((_, i) => textOf(scene.cluster?.zones?.[i] ?? ''))
    const layout = layOut(view.figure, { count, cards: cardsSize(scene), least: focus.length > 0 ? TYPE.focused : TYPE.small,
      answers: pin === undefined ? [] : answers.map(({ text }) => shorten(text)),
      hasSides: zones.some(Boolean) || scene.faults.some(mark => mark.node) })
    if (view.shape !== JSON.stringify([zones, layout])) {
      view.shape = JSON.stringify([zones, layout])
      view.picture = new Stage(view.figure, count, layout.radii, () => layout.frame, view.on, { prefix: view.prefix, order: orderOf(zones) })
      if (zones.some(Boolean)) drawRegions(view.picture, zones, layout.radii)
    }
    const quorums = scene.joint ?? [undefined, scene.members?.voters]
    view.picture.showNodes(scene.nodes.map(node =>
      ({ id: node.id, role: scene.roleOf(node), term: node.term, voted: node.vote?.voted, quorums })))
    answers.forEach((answer, i) => view.picture.showAnswer(i + 1, answer, layout))
    view.picture.showPin(scene.pins.get(pin) ?? '')
    drawCallers(view.picture, scene, layout)
    view.picture.showJoint(scene.joint)
    showFaults(view.picture, (from, to) => scene.isCut(from, to), scene.held, scene.faults)
    const absent = scene.nodes.map(node => ['removed', 'not started'].includes(scene.roleOf(node)))
    for (const { a, b, element } of view.picture.links) element.classList.toggle('unused', absent[a - 1] || absent[b - 1])
    hideOverlaps(view.picture.svg)
  }
}

/** Fills the menu of speeds, and selects one. @param {number} speed */
export function showSpeed(speed) {
  const speeds = [...new Set([0.005, 0.02, 0.1, 0.25, 0.5, 1, 2, 5, 20, speed])].sort((a, b) => a - b)
  if (byId('speed').value === String(speed)) return
  byId('speed').replaceChildren(...speeds.map(one => make('option', { value: one, selected: one === speed }, `${one}×`)))
}

/** @param {HTMLElement} element @param {string} looks @param {string} text */
export function say(element, looks, text) {
  element.className = looks
  setText(element, text)
}
