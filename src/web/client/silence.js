// The addresses that were silent a moment ago. The clients of a process share them, and try them last, so that a server which makes a
// client for each request does not wait for a hung node each time.
import { now } from './common.js'

const SILENCE_MS = 10_000
const SILENCES_MAX = 256

/** @type {Map<string, number>} when each address was found silent */
export const silences = new Map()

/** @param {string} url */
export function noteSilence(url) {
  if (!silences.has(url) && silences.size >= SILENCES_MAX) silences.clear()
  silences.set(url, now())
}

/** @type {(urls: string[], last: string, tried: Set<string>) => string} picks an address after `last`; `tried` has those of this round */
export function nextAddress(urls, last, tried) {
  if (urls.every(url => tried.has(url))) tried.clear()
  const start = urls.indexOf(last) + 1
  const left = [...urls.slice(start), ...urls.slice(0, start)].filter(url => !tried.has(url))
  const url = left.find(one => now() - (silences.get(one) ?? -Infinity) >= SILENCE_MS) ?? left[0]
  tried.add(url)
  if (silences.has(url)) noteSilence(url) // the other clients leave the test to this one
  return url
}
