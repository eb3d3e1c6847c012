// With many functions, lets the user pick the one whose form is shown. The other forms are only hidden (node.css), so they keep their
// inputs and results.
import { make } from './dom.js'

const FEW = 4 // functions, whose forms fit a laptop's screen together

const select = make('select', { change: () => pick(select.value) })
export const picker = make('label', { id: 'picker', hidden: true }, 'Function', select)

/** @type {Map<string, HTMLElement>} by MOUNT.NAME */
let forms = new Map()

/** @param {string | undefined} key MOUNT.NAME */
export function pick(key) {
  select.value = key
  for (const [one, form] of forms) form.classList.toggle('picked', one === key && !picker.hidden)
}

/**
 * Offers these functions, and keeps the user's choice if it still exists.
 * @param {{ title: string, forms: Map<string, HTMLElement> }[]} groups
 */
export function offerFunctions(groups) {
  const picked = select.value
  forms = new Map(groups.flatMap(group => [...group.forms]))
  picker.hidden = forms.size <= FEW
  select.replaceChildren(...groups.map(group =>
    make('optgroup', { label: group.title }, ...Array.from(group.forms.keys(), key => make('option', {}, key)))))
  pick(forms.has(picked) ? picked : [...forms.keys()][0])
}
