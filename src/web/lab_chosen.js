// The node or message that the user has chosen in the lab: what it is, and what can be done to it.
import { make, setText } from './dom.js'
import { actions } from './lab_play.js'
import { roleOf, sayFields, sayMessage, sayNode } from './lab_words.js'

// -> [ name, action ] of each button
function offersOf(node) {
  if (node.role === 'down') return [['Start', 'start']]
  return [['Stop', 'stop'], node.role === 'leader' ? ['Propose', 'propose'] : node.wakeIn !== undefined && ['Time out', 'timeOut'],
    node.diskHeld ? ['Release disk', 'releaseDisk'] : ['Hold disk', 'holdDisk'], node.entriesHeld && ['Release entries', 'releaseEntries'],
    node.offered > node.commit && ['Install snapshot', 'install'], node.parked && ['Unpark', 'unpark']].filter(offer => offer)
}

function describe(view, chosen) {
  const node = view.nodes[chosen.node - 1], message = view.messages.find(one => one.id === chosen.message)
  if (node) return { thing: node, title: `Node ${node.id}: ${roleOf(node)}`, text: sayNode(node), offers: offersOf(node) }
  if (!message) return { title: '', text: 'Click a node, a message or a link.', offers: [] }
  return { thing: message, title: `${message.type}, ${message.from} → ${message.to}`, text: `“${sayMessage(message)}”`,
    fields: sayFields(message), offers: [['Deliver', 'deliver'], ['Drop', 'drop'], ['Duplicate', 'duplicate']] }
}

// act(make) does an action; make(view) returns it, for the view of that moment. hinted: the line that the tour asks for.
export function showChosen(box, view, chosen, act, hinted) {
  const { thing, title, text, fields, offers } = describe(view, chosen), buttons = box.querySelector('.buttons')
  setText(box.querySelector('b'), title)
  setText(box.querySelector('p'), text)
  setText(box.querySelector('code'), fields ?? '')
  // The buttons stay while they mean the same, so that a click does not miss while the clocks run.
  const key = JSON.stringify([chosen, offers, hinted])
  if (buttons.dataset.key === key) return
  const focused = buttons.contains(document.activeElement)
  buttons.dataset.key = key
  buttons.replaceChildren(...offers.map(([name, action]) => make('button', {
    type: 'button', name: action, class: actions[action](thing).code === hinted && 'hinted',
    click: () => act(now => {
      const then = describe(now, chosen)
      return then.offers.some(offer => offer[1] === action) ? actions[action](then.thing) : undefined
    }),
  }, name)))
  if (focused) (buttons.firstChild ?? box).focus({ preventScroll: true })
}
