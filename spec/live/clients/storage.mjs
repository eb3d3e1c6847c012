/**
 * Gives this process a page's storage, and returns its contents. The client uses it only if the process passes for a window of Electron.
 * @param {'localStorage' | 'sessionStorage'} name
 */
export function imitateStorage(name) {
  /** @type {Map<string, string>} */
  const items = new Map()
  Object.assign(process, { type: 'renderer' })
  const storage = { getItem: items.get.bind(items), setItem: items.set.bind(items), removeItem: items.delete.bind(items) }
  Object.assign(globalThis, { [name]: storage })
  return items
}
