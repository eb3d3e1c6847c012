// Starts dev's page: its two views, the strip of nodes, the login links, and the question before a risky deploy.
import { makeStrip } from './dev_nodes.js'
import { make, setText } from './dom.js'

const POLL_MS = 500, REFUSAL_MS = 5000
const VIEWS = { service: 'Service', cluster: 'Cluster' }

const frame = /** @type {HTMLElement} */ (document.querySelector('iframe'))
const links = Object.entries(VIEWS).map(([view, title]) => make('a', { id: `view-${view}`, href: `#${view}-view` }, title))
const notice = make('p', { id: 'notice', role: 'status' })
const projectName = make('h1', { id: 'project' }, 'dev')
let refusal = { text: '', until: 0 }

// The view is in the address, so it survives a reload, and two tabs can show one each.
function showView() {
  const view = location.hash === '#cluster-view' ? 'cluster' : 'service'
  document.body.dataset.view = view
  for (const link of links) link.ariaCurrent = link.id === `view-${view}` ? 'page' : null
}

/** @param {object} control */
async function send(control) {
  const request = { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(control) }
  const { reason } = await fetch('control', request).then(answer => answer.json()).catch(() => ({ reason: 'dev does not answer' }))
  if (reason) refusal = { text: `Not done: ${reason}`, until: performance.now() + REFUSAL_MS }
}

// Under --data, a deploy that endangers the kept rows waits for this button (lua/cli/dev_guard.lua).
let questionId = ''
const questionText = make('p')
const question = make('div', { id: 'question', role: 'alert', hidden: true }, questionText,
  make('button', { type: 'button', click: () => send({ do: 'confirm', id: questionId }) }, 'Deploy anyway'))

/** @param {{ id: string, name: string, directory: string }} project */
function showProject({ id, name, directory }) {
  if (id !== frame.dataset.project) return location.reload() // the frame has the nodes, users and rows of the port's previous owner
  setText(projectName, name)
  projectName.title = directory
  document.title = `${name} · tidelock dev`
}

const logins = make('p', { id: 'logins' })
let shownLogins = ''

/** @param {{ page: string, user: string, url: string }[]} list */
function showLogins(list) {
  const text = JSON.stringify(list)
  if (text === shownLogins) return // a new element would lose the focus, or a click
  shownLogins = text
  logins.replaceChildren()
  for (const [i, { page, user, url }] of list.entries()) {
    if (page !== list[i - 1]?.page) logins.append(make('span', {}, `Open ${page} as`))
    logins.append(make('a', { href: url, target: '_blank' }, user))
  }
}

async function poll() {
  const read = (/** @type {string} */ path) => fetch(path).then(answer => answer.json()).catch(() => undefined)
  const [project, open, loginLinks] = await Promise.all(['project.json', 'question.json', 'links.json'].map(read))
  if (project) showProject(project)
  showLogins(loginLinks ?? [])
  questionId = open?.id
  question.hidden = !questionId
  setText(questionText, open?.text ?? '')
  const refused = performance.now() < refusal.until ? refusal.text : ''
  setText(notice, project ? refused : 'No connection to tidelock dev. Trying again …')
  document.body.classList.toggle('stale', !project)
  setTimeout(poll, POLL_MS)
}

document.body.prepend(make('header', { id: 'top', class: 'top' }, make('span', { class: 'brand' }, 'tidelock'),
  projectName, make('nav', { class: 'tabs', 'aria-label': 'Views' }, ...links), logins, makeStrip(frame, send), notice, question))
addEventListener('hashchange', showView)
showView()
poll()
