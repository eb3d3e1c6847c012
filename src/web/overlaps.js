// Leaves out the texts of a picture that would cover a more important one, or that the picture's edge would cut off.

const ESSENTIAL = '.id, .label' // these always stay
const BY_IMPORTANCE = ['.caller text', '.badge', '.sets text', '.region text', '.link text', '.votes text', '.pin', '.message text']

/** @param {DOMRect} a @param {DOMRect} b */
const intersect = (a, b) => a.left < b.right && b.left < a.right && a.top < b.bottom - 1 && b.top < a.bottom - 1

/** @param {SVGElement} svg */
export function hideOverlaps(svg) {
  const edge = svg.getBoundingClientRect()
  const boxesOf = (/** @type {string} */ selector) =>
    [...svg.querySelectorAll(selector)].map(element => ({ element, box: element.getBoundingClientRect() })).filter(({ box }) => box.width > 0)
  const isFree = (/** @type {DOMRect} */ box, /** @type {{ box: DOMRect }[]} */ others) =>
    box.left >= edge.left && box.right <= edge.right && others.every(other => other.box === box || !intersect(box, other.box))
  svg.classList.remove('terse')
  for (const element of svg.querySelectorAll('.covered')) element.classList.remove('covered')
  const withTerms = boxesOf(ESSENTIAL)
  svg.classList.toggle('terse', !withTerms.every(({ box }) => isFree(box, withTerms)))
  const withAnswers = boxesOf(`${ESSENTIAL}, .answer`), answers = withAnswers.filter(({ element }) => element.matches('.answer'))
  // A single missing answer would look like a node that lacks the data.
  const haveRoom = answers.every(({ box }) => isFree(box, withAnswers))
  if (!haveRoom) for (const element of svg.querySelectorAll('.answer, .pin')) element.classList.add('covered')
  const kept = haveRoom ? withAnswers : boxesOf(ESSENTIAL)
  for (const one of BY_IMPORTANCE.flatMap(boxesOf)) {
    if (isFree(one.box, kept)) kept.push(one)
    else one.element.classList.add('covered')
  }
}
