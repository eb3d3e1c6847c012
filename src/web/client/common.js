// Errors, and the small functions that all parts of the client use.
import { checkOptions } from './options.js'

export const TEMPORARY = ['NO_LEADER', 'PARKED', 'BUSY', 'TIMEOUT', 'LOST']

/** @type {any} */
export const host = globalThis
export const isNode = Boolean(host.process?.versions?.node) && !host.Deno && !host.Bun // those two imitate Node
export const now = () => performance.now()
export const MODULE_URL = import.meta.url // inside `new URL`, bundlers would take it for a file to copy

export class TidelockError extends Error {
  /** @param {{ code: string, message: string, data?: any, definite?: boolean, index?: number, command?: number }} fields */
  constructor({ code, message, data, definite = true, index, command }) {
    super(message)
    this.name = 'TidelockError'
    this.code = code
    this.data = data
    /** True if the call had no effect; false if its outcome is unknown. */
    this.definite = definite
    this.index = index
    /** The position, from 1, of the command that failed in a batch. */
    this.command = command
    /** True if the error has ended a live query or a watch. */
    this.ended = false
  }
}

/** Thrown by a task's handler. Any other exception is an unknown outcome, and the task is tried again. */
export class TaskError extends Error {
  /**
   * @param {string} code in capitals
   * @param {string} [message]
   * @param {{ definite?: boolean, retry?: boolean, data?: unknown }} [options] `definite`: this attempt had no effect
   */
  constructor(code, message = code, options = {}) {
    super(message)
    const { definite = false, retry = true, data } = checkOptions('TaskError', options)
    this.name = 'TaskError'
    this.code = code
    this.definite = definite
    this.retry = retry
    this.data = data
  }
}

/** @type {(code: string, message: string, definite?: boolean) => TidelockError} */
export const failure = (code, message, definite) => new TidelockError({ code, message, definite })

/** @type {(attempts: number) => number} */
export const backoff = attempts => Math.min(1000, 4 * 2 ** attempts) * (1 + Math.random()) / 2

/**
 * Calls the application. Its exception is reported as uncaught, but does not interrupt the client.
 * @param {Function | undefined} callback
 * @param {unknown[]} args
 */
export function notify(callback, ...args) {
  try {
    callback?.(...args)
  } catch (error) {
    queueMicrotask(() => { throw error })
  }
}

/**
 * Describes any thrown value in a string that a node accepts: short, and without unpaired surrogates.
 * @type {(error: any) => string}
 */
export const messageOf = error => (typeof error === 'object' && error ? `${error.message ?? 'an object was thrown'}` : String(error))
  .slice(0, 1024).replace(/\p{Cs}/gu, '\ufffd')
