// The part of dev's page that chooses the replica whose data and forms the frame shows, and confirms deploys.
// connection.js follows the frame's `data-node`.
import { make, setText } from './dom.js'

const frame = /** @type {HTMLElement} */ (document.querySelector('iframe')), addresses = (frame.dataset.nodes ?? '').split(',')
const buttons = addresses.map((_, i) => make('button', { type: 'button', id: `replica-${i + 1}`, click: () => choose(i) }, String(i + 1)))
let chosen = 0

/** @param {number} index */
function choose(index) {
  chosen = index
  frame.dataset.node = addresses[index]
  buttons.forEach((button, i) => button.setAttribute('aria-pressed', String(i === index)))
}

// A node that is cut off can still be chosen, because its old data is worth seeing.
addEventListener('scene', event => {
  const { nodes } = /** @type {CustomEvent<import('./scene.js').Scene>} */ (event).detail
  buttons.forEach((button, i) => { button.disabled = !nodes[i]?.running || Boolean(nodes[i].paused) })
  const running = buttons.findIndex(button => !button.disabled)
  if (buttons[chosen].disabled && running >= 0) choose(running)
})

document.querySelector('#service nav')?.append('Data and calls at node', ...buttons)
choose(0)

// Under --data, a deploy that endangers the kept rows waits for this button (lua/cli/dev_guard.lua).
const text = make('p'), question = make('div', { id: 'question', role: 'alert', hidden: true }, text,
  make('button', { type: 'button', click: confirmDeploy }, 'Deploy anyway'))
let questionId = ''

async function showQuestion() {
  const open = await fetch('question.json').then(answer => answer.json()).catch(() => ({}))
  questionId = open.id
  question.hidden = !open.id
  setText(text, open.text ?? '')
}

async function confirmDeploy() {
  const body = JSON.stringify({ do: 'confirm', id: questionId })
  await fetch('control', { method: 'POST', headers: { 'Content-Type': 'application/json' }, body }).finally(showQuestion)
}

document.querySelector('#service')?.prepend(question)
showQuestion()
setInterval(showQuestion, 1000)
