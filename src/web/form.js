// A form for one command or query, with its answer below it.
import { actingClient, actingHint, actingNote } from './act_as.js'
import { showRefusal, showValue, showWaiting } from './answer.js'
import { showFollowed } from './connection.js'
import { make } from './dom.js'
import { makeFields } from './fields.js'

// reads: it is a query, which can be followed, too. name: '*' has one type it. Returns the form's `element`, the element `usage` for a
// text about its calls, its `inputs`, and `close`, which ends what it follows. oldInputs: those of the form that it replaces.
export function makeForm(mount, name, offer, reads, oldInputs) {
  const fields = makeFields(offer.args, oldInputs)
  const answer = make('output')
  const usage = make('small')
  const typed = name === '*' ? make('input', { autocomplete: 'off', spellcheck: 'false' }) : undefined
  const run = make('button', { class: 'primary' }, reads ? 'Ask' : 'Run')
  const live = reads ? make('button', { type: 'button', 'aria-pressed': 'false', click: toggle }, 'Follow') : undefined
  let stop // ends the live query, if there is one
  let denied = false // the live query has ended because of its caller, so it begins again for the next one
  let asked // the input that the answer belongs to

  const inputText = () => JSON.stringify([typed, ...fields.inputs.values()].map(input => [input?.value, input?.checked]))
  const markEarlier = () => answer.toggleAttribute('data-earlier', asked !== inputText())

  function awaitAnswer() {
    asked = inputText()
    markEarlier()
    showWaiting(answer)
  }

  function refused(refusal, note) {
    showRefusal(answer, refusal, note)
    const hint = actingHint(refusal, offer)
    if (hint) answer.append(make('small', {}, hint))
    fields.blame(refusal.message)
  }

  async function submit(event) {
    event.preventDefault()
    const began = performance.now()
    const caller = actingNote()
    run.disabled = true
    awaitAnswer()
    try {
      const { value, index } = await actingClient().request(`${mount}.${typed?.value ?? name}`, fields.values())
      fields.blame('')
      showValue(answer, value, `✓ ${Math.round(performance.now() - began)} ms, entry ${index}${caller}`)
    } catch (refusal) {
      refused(refusal)
      answer.querySelector('small').append(caller)
    }
    run.disabled = false
  }

  function end() {
    stop?.()
    stop = undefined
    denied = false
  }

  function begin() {
    const client = actingClient(), caller = actingNote(), args = fields.values(), label = make('span')
    let changes = 0
    const note = () => `${changes++ === 0 ? '' : `${changes} answers, `}${new Date().toLocaleTimeString()}${caller}`
    const show = value => showValue(answer, value, label, `, ${note()}`)
    end()
    awaitAnswer()
    stop = showFollowed(live, client.live(`${mount}.${name}`, args, show, refusal => {
      if (!refusal.ended) return showRefusal(answer, refusal, note())
      end()
      denied = refusal.code === 'DENIED'
      refused(refusal, `not followed${caller}`)
    }), client, label)
  }

  function toggle() {
    if (!stop) return begin()
    end()
    if (answer.className === 'waiting' && !run.disabled) answer.replaceChildren()
  }

  // Other arguments, another caller or another node make another query.
  function changed() {
    if (stop || denied) begin()
  }

  function close() {
    end()
    removeEventListener('clientchange', changed)
  }

  addEventListener('clientchange', changed)
  const element = make('form', { class: 'offer', 'aria-label': `${mount}.${name}`, submit, change: changed, input: markEarlier },
    make('p', {}, make('b', {}, name), ' ', make('i', {}, reads ? 'query' : 'command'), ' ', offer.help ?? '', ' ', usage),
    make('div', { class: 'fields' }, typed && make('label', {}, make('span', {}, 'name'), typed), ...fields.labels,
      make('div', { class: 'actions' }, run, live)),
    answer)
  return { element, usage, inputs: fields.inputs, close }
}
