// React hooks: the entry point `tidelock/react` of the npm package. `tidelock help clients` describes them.
import { useMemo, useSyncExternalStore } from 'react'
import { replacer } from '../web/client.js'
/** @import { Client, HeldSession, TidelockError } from '../web/client.js' */

/**
 * @template V
 * @typedef {{ loading: true, value: undefined, error: undefined } | { loading: false, value: V, error: undefined }
 *   | { loading: false, value: undefined, error: TidelockError }} Result
 */
/** @typedef {(onValue: (value: any) => void, onError: (error: any) => void) => () => void} Follow returns a function that stops it */
/** @typedef {{ live(args: any, onValue: any, onError?: any, onOutage?: any): () => void }} Query */
/** @template {Query} Q @typedef {0 extends 1 & Q ? any : Parameters<Q['live']>[0]} ArgsOf */
/** @template {Query} Q @typedef {0 extends 1 & Q ? any : Parameters<Parameters<Q['live']>[1]>[0]} ValueOf */

/** @type {Result<any>} */
const LOADING = Object.freeze({ loading: true, value: undefined, error: undefined })

/**
 * Makes an external store for one hook. It has no effect until React subscribes, because React may discard a render.
 * @param {Follow} follow
 */
function makeStore(follow) {
  let result = LOADING
  /** @param {() => void} onChange */
  function subscribe(onChange) {
    let active = true, stop = () => {}
    const show = (/** @type {any} */ value, /** @type {any} */ error) => {
      if (!active) return
      result = value === undefined && !error ? LOADING : { loading: false, value, error }
      onChange()
    }
    // StrictMode subscribes, unsubscribes and subscribes again at once. Only the last may count against the user's limit.
    queueMicrotask(() => {
      try {
        if (active) stop = follow(value => show(value, undefined), error => show(undefined, error))
      } catch (error) {
        show(undefined, error)
      }
    })
    return () => {
      active = false
      result = LOADING // a hidden component must not return with a value that is older than those of the others
      stop()
    }
  }
  return { subscribe, read: () => result }
}

/** @type {(follow: Follow, dependencies: unknown[]) => Result<any>} */
function useFollowed(follow, dependencies) {
  const store = useMemo(() => makeStore(follow), dependencies)
  return useSyncExternalStore(store.subscribe, store.read, () => LOADING)
}

/**
 * Follows a query: `useLive(db.board.cards, { room })`. The client delivers the results of one step in one turn of the event
 * loop, and React renders after that turn, so all hooks of a client show one state of the cluster.
 * @template {Query} Q
 * @param {Q} query
 * @param {[] extends ArgsOf<Q> ? [args?: ArgsOf<Q>] : [args: ArgsOf<Q>]} rest the arguments, which are compared by value
 * @returns {Result<ValueOf<Q>>}
 */
export function useLive(query, ...rest) {
  const [args = []] = rest
  return useFollowed((onValue, onError) => query.live(args, onValue, onError, onError), [query, JSON.stringify(args, replacer)])
}

/**
 * Keeps a session open. It is loading again from the loss of one until the next has opened, so an effect that depends on the
 * value runs once in each session.
 * @param {Pick<Client, 'currentSession'>} db
 * @returns {Result<HeldSession>}
 */
export function useSession(db) {
  return useFollowed((onValue, onError) => {
    const stopped = new AbortController()
    async function open() {
      if (stopped.signal.aborted) return
      try {
        const session = await db.currentSession()
        if (!session.alive) return void open()
        session.signal.addEventListener('abort', () => { onValue(undefined); open() }, { signal: stopped.signal })
        onValue(session)
      } catch (/** @type {any} */ error) {
        onError(error)
        if (error.code !== 'CLOSED') setTimeout(open, 1000)
      }
    }
    open()
    return () => stopped.abort()
  }, [db])
}
