// Shows the user's data: a panel for each long pin, with the replicas side by side, and the text that the script has put up.
import { escapeInvisible, make, shorten } from './dom.js'
import { classOfRole } from './picture.js'
import { EMPTY } from './replica.js'
import { textOf } from './scene.js'

export const SKEW_MS = 250 // the nodes are asked at different times, so answers that have just changed may differ without any lag
const SIZES = { shared: [0.875, 1, 1.15, 1.3], focused: [1.25, 1.4], alone: [1.25, 1.4, 1.6, 1.8, 2] } // of the type, in rem
const ROWS_MAX = 200, WAS_MAX = 24 // rows of a panel; characters of a previous value
const byName = new Intl.Collator('en', { numeric: true }).compare

/** @typedef {import('./scene.js').Scene} Scene */
/** @typedef {ReturnType<typeof compare>} Panel */

/** Compares each node's answer to a pin with that of the most advanced node. @param {Scene} scene @param {number} pin */
function compare(scene, pin, prefix = '') {
  const nodes = scene.nodes.filter(node => node.running !== undefined)
  const answering = nodes.filter(node => node.answers.has(pin))
  const [ahead] = answering.sort((a, b) => (b.commit ?? 0) - (a.commit ?? 0) || Number(b.running) - Number(a.running))
  const errorOf = (/** @type {typeof ahead} */ node) => node.answers.get(pin)?.error
  const names = new Set(answering.flatMap(node => errorOf(node) ? [''] : [...node.cells.get(pin)?.keys() ?? []]))
  const rows = [...names].sort(byName).map(name => {
    const cells = nodes.map(node => {
      const { text, json, base, at = 0, round } = answering.includes(node) && node.cells.get(pin)?.get(name) || {}
      const shown = node.answers.get(pin)
      const settled = shown !== undefined && (shown.at <= (scene.prompt?.at ?? -1) || scene.at - shown.at > SKEW_MS)
      const error = errorOf(node), old = scene.isStale(node), was = base?.text
      if (error) return { text: name ? '?' : textOf(error), at, failed: true, old }
      const differs = settled && !errorOf(ahead) && json !== ahead.cells.get(pin)?.get(name)?.json
      const hasGrown = text === undefined && (name === '' || was === EMPTY) // into rows of its own, which is no removal
      return { text, was, at, differs, changed: round === scene.round && !hasGrown, old }
    })
    const changedAt = Math.max(0, ...cells.filter(cell => cell.changed).map(cell => cell.at))
    const rank = Number(cells.some(cell => cell.differs)) + 2 * cells.filter(cell => cell.changed).length
    return { name, cells, rank: !name && cells.some(cell => cell.failed && !cell.old) ? Infinity : rank, changedAt } // an error stays in view
  })
  return {
    title: prefix + scene.pins.get(pin),
    heads: nodes.map(node => ({ id: node.id, role: scene.roleOf(node), old: scene.isStale(node) && node.answers.has(pin) })),
    rows: rows.filter(row => row.cells.some(cell => cell.failed ? !row.name : cell.changed || cell.text !== undefined)),
  }
}

/** @param {Panel['rows'][0]['cells'][0]} cell */
function drawCell({ text, was, changed, differs, failed, old }) {
  const cell = make('td', {}, make('span', {}, escapeInvisible(text ?? (changed ? '(removed)' : '–'))))
  if (changed && was !== undefined) cell.prepend(make('del', {}, escapeInvisible(shorten(was, WAS_MAX))), ' ')
  for (const [name, on] of Object.entries({ changed, differs, failed, old })) cell.classList.toggle(name, Boolean(on))
  return cell
}

/** @param {Panel} panel @param {boolean} [crowded] not all rows fit, so the marked ones come first */
function drawPanel({ title, heads, rows }, crowded) {
  const ordered = crowded ? [...rows].sort((a, b) => b.rank - a.rank || b.changedAt - a.changedAt) : rows
  const count = rows.length > ROWS_MAX ? `${ROWS_MAX} of ${rows.length}` : rows.length
  const explain = (/** @type {'changed' | 'differs'} */ mark, /** @type {string} */ text) =>
    rows.some(row => row.cells.some(cell => cell[mark])) ? make('span', { class: mark }, text) : ''
  const legend = make('small', {}, crowded && rows.length > 1 ? `${count} rows, marked ones first` : '',
    explain('changed', 'just changed'), explain('differs', 'differs'))
  const head = make('tr', {}, make('td'), ...heads.map(({ id, role, old }) =>
    make('th', { scope: 'col', class: classOfRole(role) }, `node ${id} `, make('small', {}, old ? `${role}, last answer` : role))))
  const body = ordered.slice(0, ROWS_MAX).map(({ name, cells }) =>
    make('tr', {}, name === '' ? make('td') : make('th', { scope: 'row' }, make('div', {}, escapeInvisible(name))), ...cells.map(drawCell)))
  return make('section', { class: 'replicas' }, make('h3', {}, shorten(title), legend),
    make('div', {}, make('table', {}, make('thead', {}, head), make('tbody', {}, ...body))))
}

/** The lines of a file have their numbers, which are not part of the text. @param {import('./scene.js').Line} display */
function drawText({ title = '', text, first, mark }) {
  const lines = escapeInvisible(textOf(text)).trimEnd().split('\n')
  const rows = lines.map((line, i) => {
    const row = make(first + i === mark ? 'mark' : 'span', { 'data-line': first && first + i }, i < lines.length - 1 ? `${line}\n` : line)
    row.style.setProperty('--hang', `${line.search(/\S|$/) + 6}ch`) // a wrapped line continues to the right of its indentation
    return row
  })
  return make('section', { id: 'display' }, make('h3', {}, textOf(title), make('small', {}, lines.length > 1 ? `${lines.length} lines` : '')),
    make('pre', { class: first && 'numbered' }, ...rows))
}

/** Returns the share of a section's content that is out of view. @param {Element} section */
function hiddenShare(section) {
  const { clientWidth, clientHeight, scrollWidth, scrollHeight } = section.children[1]
  return 1 - clientWidth * clientHeight / Math.max(1, scrollWidth * scrollHeight)
}

/**
 * Chooses the first place that shows everything in the smallest type, if possible without wrapping lines, or else the one that shows
 * the most. Then each section's type grows as long as that hides nothing.
 * @param {HTMLElement} root @param {string[]} places classes of the root @param {number[]} sizes
 */
function fit(root, places, sizes) {
  const sections = [...root.querySelectorAll('section')]
  const hiddenWith = (/** @type {string} */ place) => {
    root.className = place
    return sections.reduce((sum, section) => sum + hiddenShare(section), 0)
  }
  for (const section of sections) section.style.fontSize = `${sizes[0]}rem`
  const unwrapped = places.find(place => hiddenWith(place) === 0)
  if (!unwrapped) {
    const tried = places.map(place => ({ place: `${place} crowded`, hidden: hiddenWith(`${place} crowded`) }))
    root.className = tried.sort((a, b) => a.hidden - b.hidden)[0].place
    return
  }
  for (const [i, size] of sizes.slice(1).entries()) {
    for (const section of sections.filter(one => one.style.fontSize === `${sizes[i]}rem`)) {
      section.style.fontSize = `${size}rem`
      if (hiddenWith(unwrapped) > 0) section.style.fontSize = `${sizes[i]}rem`
    }
  }
}

/** Scrolls a text that does not fit to its marked line. @param {HTMLElement} root */
function revealMark(root) {
  const mark = root.querySelector('mark'), text = mark?.parentElement
  if (mark && text) text.scrollTop += mark.getBoundingClientRect().top - text.getBoundingClientRect().top - text.clientHeight / 2
}

/** @param {HTMLElement} root @param {Scene} scene @param {string[]} focus the parts in focus */
export function showPanels(root, scene, focus) {
  const isFocused = focus.length > 0, hasPanel = (/** @type {Scene} */ one, /** @type {number} */ pin) =>
    isFocused ? focus.includes('replicas') : one.longPins.has(pin)
  const panels = scene.clusters.flatMap(one =>
    [...one.pins.keys()].filter(pin => hasPanel(one, pin)).map(pin => compare(one, pin, scene.labelOf(one))))
  const display = isFocused && !focus.includes('code') ? undefined : scene.display
  const keyNow = () => JSON.stringify([panels, display, focus, root.clientWidth, root.clientHeight, root.parentElement?.clientWidth])
  root.hidden = !display && panels.length === 0
  if (root.dataset.key === keyNow()) return // the reader may have scrolled
  root.style.setProperty('--panels', String(panels.length))
  root.replaceChildren(...panels.map(panel => drawPanel(panel)), ...display ? [drawText(display)] : [])
  const arrangements = display && panels.length > 0 ? ['below', 'beside'] : ['below']
  const sizes = !isFocused ? SIZES.shared : focus.includes('nodes') ? SIZES.focused : SIZES.alone
  fit(root, isFocused ? arrangements : ['small', ...arrangements], sizes)
  panels.forEach((panel, i) => {
    const section = root.children[i]
    if (hiddenShare(section) > 0) section.replaceChildren(...drawPanel(panel, true).children)
  })
  revealMark(root)
  root.dataset.key = keyNow()
}
