// Shows only the parts that a step has named as its focus. focus.css lays them out; the key A brings the others back.

/** @typedef {import('./scene.js').Scene} Scene */

let step = '' // the title of the step that is shown
let showsAll = false // the presenter has overruled that step

/** Returns the parts in focus that have something to show; none means all parts. @param {Scene} scene @returns {string[]} */
function partsOf({ focus, display, clusters, invitesClick }) {
  const hasPins = clusters.some(one => one.pins.size > 0)
  const parts = focus.filter(part => part === 'code' ? display : part !== 'replicas' || hasPins)
  return invitesClick && parts.length > 0 && !parts.includes('nodes') ? [...parts, 'nodes'] : parts
}

/** @param {() => void} redraw is called when the presenter changes between all parts and the focus */
export function listenToFocus(redraw) {
  document.getElementById('parts')?.addEventListener('click', () => {
    showsAll = !showsAll
    redraw()
  })
}

/** @param {HTMLElement} root @param {Scene} scene @returns {string[]} the parts in focus */
export function showFocus(root, scene) {
  if (scene.step && scene.step !== step) showsAll = false // a click ends a step, but must not hide the nodes
  step = scene.step
  const named = partsOf(scene), parts = showsAll ? [] : named
  const button = /** @type {HTMLElement} */ (document.getElementById('parts'))
  button.hidden = named.length === 0
  button.setAttribute('aria-pressed', String(showsAll))
  if (parts.length > 0) root.dataset.focus = parts.join(' ')
  else delete root.dataset.focus
  return parts
}
