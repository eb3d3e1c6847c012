// Follows live queries and events.
import { PLACES, takePlace } from './places.js'
import { Refusal } from './request.js'

const RETRY_MS = 1000

const followed = new Set() // names of what is followed here

// Follows one response. Calls `opened` when the stream starts, and `received` with the fields of each event. Returns the refusal if the
// node has refused for good. An EventSource would give up at the 502 of a proxy, and would tell neither the reason nor the position.
async function read(address, position, signal, opened, received) {
  const response = await fetch(address, { signal, headers: { Accept: 'text/event-stream', ...position && { 'Last-Event-ID': position } } })
  if (response.status >= 502 && response.status <= 504) return response.body.cancel()
  if (!response.ok) {
    const { error } = await response.json().catch(() => ({}))
    return new Refusal(error ?? { code: 'LOST', message: `a proxy answered with status ${response.status}` })
  }
  opened()
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader()
  for (let rest = '', piece; !(piece = await reader.read()).done;) {
    const events = (rest + piece.value).split('\n\n')
    rest = events.pop()
    for (const event of events) received(Object.fromEntries([...event.matchAll(/(?:^|\n)(\w+): ([^\n]*)/g)].map(found => found.slice(1))))
  }
  return undefined
}

function busy() {
  const names = [...followed].map(one => one.name)
  if (names.length < PLACES) names.push(`${PLACES - names.length} in other windows`)
  return new Refusal({ code: 'BUSY', message: `a browser opens few connections to a node, so its windows follow ${PLACES} things at most. `
    + `Stop one of these first: ${names.join(', ')}` })
}

// name: what is followed, for people. Calls `message` with each value, `refused` if the service refuses for now, and `end` with the
// reason if it is not followed, or no more. Returns a function that stops it. After a lost connection or a temporary refusal it
// reconnects, and continues from its position: `linked` is told whether there is a connection.
export function follow(name, address, { message, refused, end, linked }) {
  const own = { name }
  const request = new AbortController()
  let place, position

  function stop() {
    request.abort()
    followed.delete(own)
    place?.free()
    place = undefined
  }

  function finish(refusal) {
    if (request.signal.aborted) return
    stop()
    end(refusal)
  }

  function received({ id, event = 'message', data }) {
    position = id ?? position
    if (data === undefined || request.signal.aborted) return
    const value = JSON.parse(data)
    if (event === 'message') message(value, position)
    else if (event === 'refused') refused(new Refusal(value))
    else if (event === 'end' && value.code !== 'PARKED') finish(new Refusal(value))
  }

  async function run() {
    followed.add(own)
    while (!request.signal.aborted) {
      const refusal = await read(address, position, request.signal, () => linked(true), received).catch(() => undefined)
      if (refusal) finish(refusal)
      if (request.signal.aborted) return
      linked(false)
      await new Promise(resolve => setTimeout(resolve, RETRY_MS))
    }
  }

  takePlace().then(taken => {
    if (request.signal.aborted) taken?.free()
    else if (!taken) end(busy())
    else {
      place = taken
      run()
    }
  })
  return stop
}

// Shows on a button whether something is followed, and whether the node is there.
export function showFollowed(button, followed, linked = true) {
  button.setAttribute('aria-pressed', followed)
  button.textContent = !followed ? 'Follow' : linked ? 'Stop' : 'Stop (no connection)'
}
