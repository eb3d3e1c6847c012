// Makes and changes elements. Texts stay texts: nothing here reads markup.

// make('button', { type: 'button', click: run }, 'Run'): a function listens to an event, all else is an attribute. An attribute
// that is false or undefined is left out.
export function make(tag, properties = {}, ...children) {
  return fill(document.createElement(tag), properties, children)
}

// Works like make, for an element of SVG.
export function draw(tag, properties = {}, ...children) {
  return fill(document.createElementNS('http://www.w3.org/2000/svg', tag), properties, children)
}

function fill(element, properties, children) {
  for (const [name, value] of Object.entries(properties)) {
    if (typeof value === 'function') element.addEventListener(name, value)
    else if (value !== false && value !== undefined) element.setAttribute(name, value === true ? '' : value)
  }
  element.append(...children.filter(child => child !== undefined))
  return element
}

// Changes a text only if it is another one, so that what somebody has selected stays selected.
export function setText(element, text) {
  if (element.textContent !== text) element.textContent = text
}

/**
 * Escapes the characters that are invisible or reorder the text around them, so that different values look different.
 * @param {string} text
 */
export function escapeInvisible(text) {
  return text.replace(/[\x7f-\xa0\p{Cf}\p{Zl}\p{Zp}]/gu,
    found => found.split('').map(unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`).join(''))
}

/**
 * Replaces the children if they differ, and keeps the focus.
 * @param {HTMLElement} parent
 * @param {HTMLElement[]} children
 */
export function setChildren(parent, children) {
  const focused = /** @type {HTMLElement} */ (document.activeElement)
  if (children.length === parent.children.length && children.every((child, i) => child === parent.children[i])) return
  parent.replaceChildren(...children)
  if (parent.contains(focused)) focused.focus({ preventScroll: true })
}

const TEXT_MAX = 300 // characters

/** @param {string} text */
export const shorten = (text, most = TEXT_MAX) => text.length > most ? `${text.slice(0, most - 1)}…` : text

export const remPixels = () => parseFloat(getComputedStyle(document.documentElement).fontSize)
