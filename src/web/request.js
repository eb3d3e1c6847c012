// Sends requests to the node that the page came from. Addresses are relative, because a proxy may add a path prefix.

// What a node answers instead of a result. `definite`: the request certainly had no effect.
export class Refusal extends Error {
  constructor({ code, message, data, definite = true }) {
    super(message)
    Object.assign(this, { code, data, definite })
  }
}

export function addressOf(mount, name) {
  return `v1/${encodeURIComponent(mount)}/${encodeURIComponent(name)}`
}

// Calls MOUNT.NAME with `args`, a list in JSON. Returns the result, and the index of the log entry or state that it is from.
export async function call(mount, name, args = '[]', { fields = {}, timeoutMs = 10000 } = {}) {
  let response, answer
  try {
    response = await fetch(addressOf(mount, name), {
      method: 'POST',
      headers: { 'Content-Type': 'application/json', ...fields },
      body: args,
      signal: AbortSignal.timeout(timeoutMs),
    })
    answer = await response.json()
  } catch {
    throw new Refusal({ code: 'LOST', message: 'this node gave no answer', definite: false })
  }
  if (!response.ok) throw new Refusal(answer.error)
  return { value: answer, index: response.headers.get('Tidelock-Index') }
}
