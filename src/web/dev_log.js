// The log on dev's page: prints, failures, findings and the results of saves, as lua/cli/dev_journal.lua keeps them.
import { escapeInvisible, make, setText } from './dom.js'

/** @typedef {{ number: number, at: number, kind: string, text: string }} Entry */

const POLL_MS = 500
const SHORT = 120 // characters of an entry that needs no scroll bar, and so no stop of the Tab key
const PLACE = /((?<![\w./-])[\w./-]+\.lua:\d+)/
const list = make('ol', { tabindex: 0, 'aria-labelledby': 'log-title' })
const filter = make('input', { id: 'log-filter', type: 'search', placeholder: 'Filter by text or kind', 'aria-label': 'Filter the log' })
const omitted = make('small', { id: 'log-omitted' })
export const log = make('section', { id: 'log', role: 'log' }, make('div', {}, make('h2', { id: 'log-title' }, 'Log'), filter, omitted), list)

/** @type {Map<string, HTMLElement>} The key has the time, because the next run of dev uses the same numbers. */
let items = new Map()
let follows = true // the user has not scrolled back
let height = 0 // of the list, which changes with the rows above it; that scrolls it too

/** @param {Entry} entry */
function itemOf({ at, kind, text }) {
  const parts = escapeInvisible(text).split(PLACE).map((part, i) => i % 2 === 1 ? make('b', {}, part) : part)
  const mayScroll = text.length > SHORT || text.includes('\n')
  return make('li', { class: kind }, make('time', {}, new Date(at * 1000).toLocaleTimeString('en-GB')), make('span', {}, kind),
    make('pre', { tabindex: mayScroll && 0 }, ...parts))
}

const newestTop = () => [...items.values()].filter(item => !item.hidden).at(-1)?.offsetTop ?? 0

// The newest entry shows from its first line, which names the failure, even if its traceback does not fit.
function follow() {
  height = list.clientHeight
  if (follows) list.scrollTop = newestTop()
}

// Shows the entries that have every word of the filter, and counts the others, so that a forgotten filter hides no failure unnoticed.
function applyFilter() {
  /** @type {string[]} */
  const words = filter.value.toLowerCase().split(' ')
  for (const item of items.values()) {
    const text = `${item.className} ${item.lastChild?.textContent}`.toLowerCase()
    item.hidden = !words.every(word => text.includes(word))
  }
  const count = list.querySelectorAll('[hidden]').length
  setText(omitted, count > 0 ? `${count} of ${items.size} hidden` : '')
  follow()
}

/** Leaves the entries that stay untouched, so that selected text stays selected. @param {Entry[]} entries */
function showLog(entries) {
  const before = items
  items = new Map()
  for (const entry of entries) {
    const key = `${entry.at} ${entry.number}`
    items.set(key, before.get(key) ?? list.appendChild(itemOf(entry)))
  }
  for (const [key, item] of before) if (!items.has(key)) item.remove()
  if ([...items.keys()].some(key => !before.has(key))) applyFilter()
}

async function poll() {
  const entries = await fetch('log.json').then(answer => answer.json()).catch(() => undefined) // dev.js reports a lost connection
  if (entries) showLog(entries)
  setTimeout(poll, POLL_MS)
}

filter.addEventListener('input', applyFilter)
list.addEventListener('scroll', () => {
  if (list.clientHeight === height) follows = list.scrollTop + height > newestTop()
})
new ResizeObserver(follow).observe(list)
poll()
