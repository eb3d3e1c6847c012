// Checks the options that the application passes. A slip is a warning, because a program that has one may work otherwise.

/** @type {Record<string, [string, (value: any) => boolean]>} the kinds that are not results of `typeof` */
const OPTION_KINDS = {
  any: ['anything', () => true],
  bytes: ['a Uint8Array', value => ArrayBuffer.isView(value)],
  list: ['an array', Array.isArray],
  ms: ['a positive number of ms', value => typeof value === 'number' && value > 0],
  read: ["'linearizable', 'lease' or 'stale'", value => ['linearizable', 'lease', 'stale'].includes(value)],
  signal: ['an AbortSignal', value => typeof value.aborted === 'boolean'],
}

/** @type {Record<string, Record<string, string>>} the kinds of each option, by function */
export const OPTIONS = {
  connect: { token: 'string|function', guest: 'boolean', timeout: 'ms', discover: 'boolean', tls: 'boolean', ca: 'string|bytes|list', ttl: 'ms',
    keepLogin: 'boolean', clusterId: 'string', onState: 'function', onUser: 'function', onSessionLost: 'function', WebSocket: 'function' },
  call: { timeout: 'ms', read: 'read', traceparent: 'string' },
  watch: { from: 'string|number', prefix: 'string|bytes', onStart: 'function', onError: 'function' },
  work: { concurrency: 'number', onError: 'function' },
  whileHolding: { acquire: 'function', holder: 'list', field: 'string', renew: 'function', release: 'function',
    repeat: 'boolean', ticket: 'boolean', timeout: 'ms', signal: 'signal' },
  TaskError: { definite: 'boolean', retry: 'boolean', data: 'any' },
}

const warnings = new Set()

/**
 * Warns once of each unknown or mistyped option, and returns the options. null and undefined count as absent, except as a token.
 * @type {<T>(name: string, options: T) => T}
 */
export function checkOptions(name, options) {
  const known = OPTIONS[name]
  const warn = (/** @type {string} */ text) => {
    if (!warnings.has(name + text)) console.warn(`tidelock: warning: ${name}: ${text}`)
    warnings.add(name + text)
  }
  if (typeof (options ?? {}) !== 'object') warn(`the options must be an object, not a ${typeof options}`)
  else for (const [key, value] of Object.entries(options ?? {})) {
    const kinds = Object.hasOwn(known, key) && known[key].split('|')
    if (!kinds) warn(`unknown key ${key}; there are ${Object.keys(known).join(', ')}`)
    else if (value !== undefined && value !== null && !kinds.some(kind => OPTION_KINDS[kind]?.[1](value) ?? typeof value === kind))
      warn(`${key} must be ${kinds.map(kind => OPTION_KINDS[kind]?.[0] ?? `a ${kind}`).join(' or ')}`)
  }
  const { token, guest } = Object(options)
  if (name === 'connect' && 'token' in Object(options) && (token ?? '') === '' && !guest)
    warn('token is empty, so the client may have the rights of TIDELOCK_TOKEN, or all rights; use connectVisitor for a visitor, or omit token')
  return options
}
