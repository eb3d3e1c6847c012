// Arranges a node's page as dev's workbench (framed.css): one panel with a tab for each kind of data, the calls, and the log.
import { followDoubt } from './connection.js'
import { setPageRows } from './data.js'
import { log } from './dev_log.js'
import { make, setText } from './dom.js'

const ROWS_MIN = 5, ROWS_MAX = 100 // of a page
const TITLES = { 'data-section': 'Data', 'timers-section': 'Timers', 'tasks-section': 'Tasks', trouble: 'Requests', events: 'Events' }

const $ = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id))
const tabs = Object.entries(TITLES).map(([id, title]) => ({ section: $(id), link: make('a', { href: `#${id}`, click: choose }, title) }))
const stale = make('p', { id: 'stale', role: 'status' }) // a node's own page has a headline for this
const panel = make('div', { id: 'panel' },
  make('nav', { class: 'tabs', 'aria-label': 'Panels' }, ...tabs.map(tab => tab.link), stale), ...tabs.map(tab => tab.section))
let chosen = tabs[0]

// A section hides itself if the services have no use for it, and then it has no tab either.
function showTabs() {
  const current = chosen.section.hidden ? tabs.find(tab => !tab.section.hidden) : chosen
  for (const tab of tabs) {
    tab.link.hidden = tab.section.hidden
    tab.link.ariaCurrent = tab === current ? 'true' : null
    tab.section.classList.toggle('current', tab === current)
  }
}

/** @param {Event} event */
function choose(event) {
  event.preventDefault()
  chosen = tabs.find(tab => tab.link === event.currentTarget) ?? chosen
  showTabs()
}

// The log takes the height that the rows leave, so a page has as many rows as fit when the log is smallest. In a narrow frame, the log
// has no minimum and the whole page scrolls, so a short page keeps the calls in sight.
function fitRows() {
  const rowHeight = $('data-columns').getBoundingClientRect().height
  if (rowHeight === 0) return
  const logMinimum = parseFloat(getComputedStyle(log).minHeight)
  const room = logMinimum > 0 ? $('data-table').offsetHeight + log.offsetHeight - logMinimum : 0
  const fitting = Math.floor(room / rowHeight - 1.5) // less the header, and a scroll bar that depends on the rows
  setPageRows(Math.min(Math.max(fitting, ROWS_MIN), ROWS_MAX))
}

// The order is that of the Tab key, and of a narrow frame.
$('content').replaceChildren($('deploy-error'), panel, $('problems'), $('services'), log)
panel.firstElementChild?.append($('logout'))
for (const { section } of tabs) new MutationObserver(showTabs).observe(section, { attributeFilter: ['hidden'] })
for (const element of [$('data-table'), log]) new ResizeObserver(fitRows).observe(element)
followDoubt(doubt => setText(stale, doubt && `Not live: ${doubt}`))
showTabs()
