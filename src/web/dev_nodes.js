// The strip on dev's page: each node's role, a button that kills or revives it, and the choice of the node that the frame uses.
// connection.js follows the frame's `data-node`.
import { make, setText } from './dom.js'
import { classOfRole } from './picture.js'

/**
 * @param {HTMLElement} frame
 * @param {(control: object) => void} send
 * @returns {HTMLElement}
 */
export function makeStrip(frame, send) {
  const addresses = (frame.dataset.nodes ?? '').split(',')
  const nodes = addresses.map((_, i) => {
    const id = i + 1, role = make('span')
    const button = make('button', { type: 'button', click: () => send({ do: button.name, node: id }) })
    button.addEventListener('mousedown', (/** @type {Event} */ event) => event.preventDefault()) // the form keeps the focus
    const item = make('li', { id: `strip-${id}` }, make('b', {}, String(id)), role, button)
    return { id, role, button, item, option: make('option', {}, `node ${id}`) }
  })
  const replica = make('select', { id: 'replica', change: () => choose(replica.selectedIndex) }, ...nodes.map(node => node.option))

  /** @param {number} index */
  function choose(index) {
    replica.selectedIndex = index
    frame.dataset.node = addresses[index]
  }

  /** @param {import('./scene.js').Scene} scene */
  function show(scene) {
    for (const { id, role, button, item, option } of nodes) {
      const node = scene.nodes[id - 1]
      if (!node) continue
      const word = scene.roleOf(node)
      const action = !node.running ? 'Start' : node.paused ? 'Resume' : 'Kill'
      item.className = classOfRole(word)
      setText(role, word)
      setText(button, action)
      button.name = action.toLowerCase()
      button.ariaLabel = `${action} node ${id}`
      option.disabled = action !== 'Kill' // a node that is cut off can still be chosen, because its old data is worth seeing
    }
    const running = nodes.findIndex(node => !node.option.disabled)
    if (nodes[replica.selectedIndex].option.disabled && running >= 0) choose(running)
  }

  addEventListener('scene', event => show(/** @type {CustomEvent} */ (event).detail))
  choose(0)
  return make('div', { id: 'strip' },
    make('ul', { 'aria-label': 'Nodes' }, ...nodes.map(node => node.item)), make('label', {}, 'Data and calls at ', replica))
}
