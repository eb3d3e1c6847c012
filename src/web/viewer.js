// Shows a scene: the caption, the picture, each node's log and answers, calls, and changes. show.js and run.js add their own controls.
import { drawCallers, listCalls } from './calls.js'
import { Clusters } from './clusters.js'
import { make, setText, shorten, widthOf } from './dom.js'
import { listEvents } from './event_list.js'
import { showFaults } from './faults.js'
import { drawLogs } from './logs.js'
import { listMessages, showMessages } from './messages.js'
import { showPanels, SKEW_MS } from './panels.js'
import { Picture } from './picture.js'
import { drawRegions, orderOf } from './regions.js'
import { textOf } from './scene.js'
import { showNotes } from './story.js'

const ANSWER_MAX = 40 // characters in the picture
const ANSWER_SIZE = 16, ANSWER_WIDTH = 140 // in the picture's units; a wider answer grows away from the other nodes
const PINS_SHARE = 0.5 // of the table's width, at most
const WIDTH_STEP = 32 // widths are multiples of this, so that the layout stays put while a counter runs
const CAPTION_MAX = 64 // characters that fit a line in large type

/** @typedef {import('./scene.js').Scene} Scene */
/** @typedef {import('./scene.js').Node} Node */
/** @typedef {import('./scene.js').Line} Line */

/** @param {string} id @returns {any} */
export const byId = id => document.getElementById(id)

/** @param {string[]} texts @param {number} size of the font */
const roomFor = (texts, size) => Math.ceil(Math.max(0, ...texts.map(text => widthOf(text, size))) / WIDTH_STEP) * WIDTH_STEP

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

/** @param {Scene} scene @param {Node} node @param {HTMLElement[]} cells of its log */
function rowOf(scene, node, cells) {
  const role = scene.roleOf(node)
  const answers = [...shortPins(scene).keys()].map(pin => answerOf(scene, node, pin))
  return make('tr', { id: `row-${node.id}`, class: role.replaceAll(' ', '-') },
    make('th', { scope: 'row' }, make('b', {}, String(node.id)), ' ', make('span', {}, role)),
    make('td', { class: 'vote' }, node.vote ? String(node.vote.voted) : '–'), ...cells,
    ...answers.map(({ text, looks }) => make('td', { class: looks, title: shorten(text) }, shorten(text))))
}

/** Returns the pixels for the column of each pin: what its texts need, unless the logs would get too few. @param {Scene} scene */
function pinWidths(scene) {
  const size = parseFloat(getComputedStyle(byId('nodes')).fontSize)
  const widths = [...shortPins(scene)].map(([pin, label]) => size + Math.max(roomFor([shorten(label)], size * 0.75),
    roomFor(scene.nodes.map(node => shorten(answerText(node.answers.get(pin)))), size)))
  let left = byId('nodes').parentElement.clientWidth * PINS_SHARE, most = 0
  for (const [i, width] of [...widths].sort((a, b) => a - b).entries()) {
    most = Math.min(width, left / (widths.length - i))
    left -= most
  }
  return widths.map(width => Math.min(width, most))
}

/** @param {Scene} scene */
function showTable(scene) {
  const widths = pinWidths(scene), { heads, rows } = drawLogs(scene, byId('nodes').clientWidth, widths.reduce((a, b) => a + b, 0))
  const head = (/** @type {string} */ name, /** @type {string} */ text) => make('th', { scope: 'col', class: name, title: text }, text)
  const pinHeads = [...shortPins(scene).values()].map(label => head('answer', shorten(label)))
  pinHeads.forEach((cell, i) => { cell.style.width = `${widths[i]}px` })
  byId('nodes').replaceChildren(
    make('thead', {}, make('tr', {}, head('who', 'node'), head('vote', 'voted for'), ...heads, ...pinHeads)),
    make('tbody', {}, ...scene.nodes.map((node, i) => rowOf(scene, node, rows[i]))))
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
      make('div', { id: 'facts' }, make('section', {}, make('table', { id: 'nodes' })),
        make('div', { id: 'lists' }, list('pending', 'Messages'), list('calls', 'Calls', make('span', { id: 'totals' })),
          list('changes', 'Events', make('small', {}, 'newest first'))),
        make('section', {}, make('figure', { id: 'timeline' }))))
    this.clusters = new Clusters(byId('picture'), on)
    // What fits depends on the window, and on the room that messages take.
    const observer = new ResizeObserver(() => requestAnimationFrame(() => this.scene && this.show(this.scene)))
    for (const element of [root, byId('pending')]) observer.observe(element)
  }

  /** @param {Scene} scene */
  show(scene) {
    const leader = scene.active.nodes.filter(node => scene.active.roleOf(node) === 'leader').sort((a, b) => (b.term ?? 0) - (a.term ?? 0))[0]
    const leads = leader ? `Node ${leader.id} leads term ${leader.term}` : 'No node leads'
    setText(byId('caption'), shorten(scene.step || scene.labelOf(scene.active) + leads))
    byId('caption').classList.toggle('long', scene.step.length > CAPTION_MAX)
    showNotes(byId('notes'), scene)
    byId('facts').dataset.size = scene.nodes.length > 5 ? 'many' : scene.nodes.length > 3 ? 'some' : 'few'
    this.clusters.show(scene, (one, view) => this.showPicture(one, view))
    byId('panels').hidden = !scene.display && scene.clusters.every(one => one.longPins.size === 0)
    showTable(scene.active)
    showCalls(scene.active)
    showPanels(byId('panels'), scene)
    listEvents(byId('changes'), scene)
    this.scene = scene
    dispatchEvent(new CustomEvent('scene', { detail: scene })) // for dev.js
  }

  /** @param {Scene} scene @param {number} [now] the moment whose messages are drawn; without it, none are */
  showMessages({ clusters, active }, now) {
    listMessages(byId('pending'), active, now)
    this.clusters.views.forEach(({ picture }, i) => picture && clusters[i] && showMessages(clusters[i], picture, now))
  }

  /** A timer that a leader keeps resetting is a thin, full ring. @param {Scene} scene @param {number} now */
  showTimers({ clusters }, now) {
    this.clusters.views.forEach(({ picture }, i) => picture?.nodes.forEach((drawn, place) => {
      const node = clusters[i]?.nodes[place], timer = node?.paused ? undefined : node?.timer, reset = timer?.reset === true
      drawn.timer.classList.toggle('reset', reset)
      picture.showTimer(place + 1, reset ? 2 : timer?.timeout ? (timer.at + timer.left - now) / timer.timeout : 0)
    }))
  }

  /** @param {Scene} scene of one cluster @param {import('./clusters.js').View} view */
  showPicture(scene, view) {
    const count = scene.nodes.length, radius = Math.max(92, 21 * count), [pin] = shortPins(scene).keys()
    const answers = scene.nodes.map(node => shorten(answerText(node.answers.get(pin)), ANSWER_MAX))
    const excess = Math.max(0, roomFor(answers, ANSWER_SIZE) - ANSWER_WIDTH)
    const frame = (/** @type {import('./picture.js').Point[]} */ places) => {
      const x = Math.max(60, ...places.map(place => place.x)) + 70 + excess, y = Math.max(40, -places[0].y) + 78
      return [-x, -y, 2 * x, 2 * y]
    }
    const zones = scene.nodes.map((_, i) => textOf(scene.cluster?.zones?.[i] ?? ''))
    if (view.shape !== JSON.stringify([zones, excess])) {
      view.shape = JSON.stringify([zones, excess])
      view.picture = new Picture(view.figure, count, radius, frame, view.on, { prefix: view.prefix, order: orderOf(zones) })
      if (zones.some(Boolean)) drawRegions(view.picture, zones, radius)
    }
    const quorums = scene.joint ?? [undefined, scene.members?.voters]
    view.picture.showNodes(scene.nodes.map(node =>
      ({ id: node.id, role: scene.roleOf(node), term: node.term, voted: node.vote?.voted, quorums })))
    for (const node of scene.nodes) {
      const { answer } = view.picture.nodes[node.id - 1], text = answers[node.id - 1]
      const x = Math.round(view.picture.places[node.id - 1].x), room = Math.min(ANSWER_WIDTH, 2 * Math.abs(x) - ANSWER_SIZE)
      answer.setAttribute('class', answerOf(scene, node, pin).looks)
      answer.setAttribute('x', String(Math.sign(x) * Math.max(0, widthOf(text, ANSWER_SIZE) - room) / 2))
      setText(answer, text)
    }
    drawCallers(view.picture, scene)
    view.picture.showJoint(scene.joint)
    showFaults(view.picture, (from, to) => scene.isCut(from, to), scene.held, scene.faults)
    const absent = scene.nodes.map(node => ['removed', 'not started'].includes(scene.roleOf(node)))
    for (const { a, b, element } of view.picture.links) element.classList.toggle('unused', absent[a - 1] || absent[b - 1])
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
