// Shows the events of a service as they happen.
import { layOut, showRefusal } from './answer.js'
import { make } from './dom.js'
import { follow, showFollowed } from './stream.js'

const SHOWN_MAX = 200

const mount = make('select', { name: 'mount' })
const topic = make('input', { name: 'topic', autocomplete: 'off', spellcheck: 'false' })
const button = make('button', { 'aria-pressed': 'false', disabled: true }, 'Follow')
const said = make('output')
const list = make('ol', { 'aria-label': 'Events, the newest first' })
let stop

function show({ topic, key, data }, id) {
  const entry = id.split('.')[0]
  list.prepend(make('li', {}, make('small', {}, entry), ' ', make('b', {}, topic), ' ', make('span', {}, layOut(key)), ' ',
    make('code', {}, layOut(data))))
  if (list.children.length > SHOWN_MAX) list.lastChild.remove()
}

function end() {
  stop?.()
  stop = undefined
  showFollowed(button, false)
}

function begin() {
  const wanted = new URLSearchParams({ mount: mount.value })
  if (topic.value) wanted.set('topic', topic.value)
  said.replaceChildren()
  stop = follow(`events of ${mount.value}`, `v1/watch?${wanted}`, {
    message: show,
    end: refusal => { end(); showRefusal(said, refusal, 'not followed') },
    linked: linked => showFollowed(button, true, linked),
  })
  showFollowed(button, true)
}

function toggle(event) {
  event.preventDefault()
  if (stop) end()
  else begin()
}

function changed() {
  if (!stop) return
  end()
  begin()
}

export function startEvents(section) {
  section.append(make('form', { submit: toggle, change: changed }, make('div', { class: 'bar' },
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
