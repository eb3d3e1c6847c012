// Checks the options that the application passes. An ignored option, such as `dryRun`, could lose data, so a slip is an error.

/** @type {Record<string, [string, (value: any) => boolean]>} the kinds that are not results of `typeof` */
const OPTION_KINDS = {
  any: ['anything', () => true],
  bytes: ['a Uint8Array', value => ArrayBuffer.isView(value)],
  list: ['an array', Array.isArray],
  ms: ['a positive number of ms', value => typeof value === 'number' && value > 0],
  read: ["'linearizable', 'lease' or 'stale'", value => ['linearizable', 'lease', 'stale'].includes(value)],
  text: ['a string that is not empty', value => typeof value === 'string' && value !== ''],
  signal: ['an AbortSignal', value => typeof value.aborted === 'boolean'],
}

/** @type {Record<string, Record<string, string>>} the kinds of each option, by function */
export const OPTIONS = {
  connect: { token: 'string|function', guest: 'boolean', timeout: 'ms', discover: 'boolean', tls: 'boolean', ca: 'text|bytes|list', ttl: 'ms',
    insecure: 'boolean', keepLogin: 'boolean', clusterId: 'string',
    onState: 'function', onUser: 'function', onSessionLost: 'function', WebSocket: 'function' },
  call: { timeout: 'ms', read: 'read', traceparent: 'string' },
  watch: { from: 'string|number', prefix: 'string|bytes', onStart: 'function', onError: 'function' },
  work: { concurrency: 'number', onError: 'function' },
  whileHolding: { acquire: 'function', holder: 'list', field: 'string', renew: 'function', release: 'function',
    repeat: 'boolean', ticket: 'boolean', timeout: 'ms', signal: 'signal' },
  TaskError: { definite: 'boolean', retry: 'boolean', data: 'any' },
}

/**
 * Throws for an unknown or mistyped option, or returns the options. null and undefined count as absent, except as a token.
 * @type {<T>(name: string, options: T) => T}
 */
export function checkOptions(name, options) {
  const known = OPTIONS[name]
  if (typeof (options ?? {}) !== 'object') throw new TypeError(`${name}: the options must be an object, not a ${typeof options}`)
  for (const [key, value] of Object.entries(options ?? {})) {
    const kinds = Object.hasOwn(known, key) && known[key].split('|')
    if (!kinds) throw new TypeError(`${name}: unknown key ${key}; there are ${Object.keys(known).join(', ')}`)
    if (value !== undefined && value !== null && !kinds.some(kind => OPTION_KINDS[kind]?.[1](value) ?? typeof value === kind))
      throw new TypeError(`${name}: ${key} must be ${kinds.map(kind => OPTION_KINDS[kind]?.[0] ?? `a ${kind}`).join(' or ')}`)
  }
  const { token, guest } = Object(options)
  if (name === 'connect' && 'token' in Object(options) && !String(token ?? '').trim() && !guest)
    throw new TypeError('connect: token is empty or undefined; give a token, set guest, or omit the option')
  return options
}
