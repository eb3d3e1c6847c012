// Shows the events of a service as they happen.
import { layOut, showRefusal } from './answer.js'
import { db, showFollowed } from './connection.js'
import { make } from './dom.js'

const SHOWN_MAX = 200

const mount = make('select', { name: 'mount' })
const topic = make('input', { name: 'topic', autocomplete: 'off', spellcheck: 'false' })
const button = make('button', { 'aria-pressed': 'false', disabled: true }, 'Follow')
const said = make('output')
const list = make('ol', { 'aria-label': 'Events, the newest first' })
let stop
let position // from which another node can continue

function show({ id, topic, key, data }) {
  position = id
  const entry = id.split('.')[0]
  list.prepend(make('li', {}, make('small', {}, entry), ' ', make('b', {}, topic), ' ', make('span', {}, layOut(key)), ' ',
    make('code', {}, layOut(data))))
  if (list.children.length > SHOWN_MAX) list.lastChild.remove()
}

function end() {
  stop?.()
  stop = undefined
}

function begin(from) {
  position = from
  said.replaceChildren()
  stop = showFollowed(button, db.watch(topic.value ? `${mount.value}.${topic.value}` : mount.value, show, {
    from, onStart: id => { position = id },
    onError: refusal => { end(); showRefusal(said, refusal, 'not followed') },
  }))
}

function toggle(event) {
  event.preventDefault()
  if (stop) end()
  else begin()
}

function restart(from) {
  if (!stop) return
  end()
  begin(from)
}

export function startEvents(section) {
  addEventListener('clientchange', () => restart(position))
  section.append(make('form', { submit: toggle, change: () => restart() }, make('div', { class: 'bar' },
    make('label', {}, make('span', {}, 'service'), mount),
    make('label', {}, make('span', {}, 'topic ', make('small', {}, 'optional')), topic), button), said), list)
}

// Lets one choose among the services that there are.
export function offerMounts(names) {
  if (names.join() === [...mount.options].map(option => option.value).join()) return
  const chosen = mount.value
  button.disabled = names.length === 0
  mount.replaceChildren(...names.map(name => make('option', {}, name)))
  if (names.includes(chosen)) mount.value = chosen
}
