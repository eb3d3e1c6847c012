// Runs tasks.
import { TEMPORARY, TaskError, backoff, failure, messageOf, notify, now } from './common.js'
import { encode } from './values.js'
import { Stream } from './stream.js'
/** @import { TidelockError } from './common.js' */
/** @import { Engine } from './engine.js' */
/** @import { Handler, Task, WorkOptions } from '../client.js' */

const REPORT_LENGTH = 256 * 1024 // characters in a batch of outcomes; the arguments of a call may have 1 MiB
const HUNG_MS = 1000 // after its timeout, a handler has this long to end
const HUNG_MAX = 100 // hung handlers that take no slot
const QUIET_MS = 10_000 // without onError, a worker prints each code of a failed attempt once in this time
const NO_EXCHANGE_MS = 60_000 // a cluster that lacks `exchange` may be upgraded meanwhile
const PROGRESS_MS = 250 // between two calls of `progress`
const PROGRESS_REPORTS_MAX = 100 // in one call
const PROGRESS_BYTES_MAX = 20_000 // of a report as JSON, so that a call stays below 2 MiB; the node checks the packed size
const DELAY_MAX_MS = 2 ** 31 - 1 // a longer timer fires at once
const OUTAGE = ['NO_LEADER', 'TIMEOUT', 'LOST']
const UNACCEPTABLE = ['BAD_ARGS', 'BAD_REQUEST', 'TOO_LARGE', 'BUDGET'] // a report would be refused again because of its contents

/**
 * @typedef {object} Attempt
 * @property {Task} task
 * @property {string} lease
 * @property {AbortController} controller
 * @property {number} deadline
 * @property {number} leasedUntil the cluster does not let the lease expire before this time
 * @property {string} outcome as JSON
 * @property {{ code: string, message: string, data?: unknown, definite?: boolean, retry?: boolean }} [error] of the outcome
 * @property {string} [progress] its latest report as JSON, until that is answered
 * @property {boolean} [hung]
 * @property {boolean} [rejected]
 * @property {boolean} [repeated] a report whose answer was lost may have counted
 * @property {number} [pause] ms before its last report, while the state is full
 */
/** @typedef {{ lease: string, began: number, ready: number }} Take */

// Takes tasks while it has free slots, and reports their outcomes. An attempt keeps its slot until its report is answered, which bounds the
// memory. At most one take and one report are in progress, so whatever accumulates meanwhile forms the next batch.
export class TaskWorker {
  /** @type {Map<number, Attempt>} the attempts whose leases are renewed, by task id */
  held = new Map()
  /** @type {Attempt[]} those that wait for the next report */
  finished = []
  busy = 0 // attempts that are not reported yet
  hung = 0 // those whose handlers run on after their timeouts
  updates = 0 // of the live query
  ready = 0 // the update that announced tasks, or 0 if there are none
  taking = false
  reporting = false
  pacing = false // progress is being sent, or was sent a moment ago
  stopping = false
  disposed = false // a report that fails is not repeated
  exchangeAt = 0
  refusals = new Set() // the codes with which progress was refused
  leaseMs = 0
  /** @type {any} */
  renewer
  lastCode = '' // an error that persists is passed to onError only once
  inOutage = false // likewise, although the codes of an outage vary
  printed = { until: 0, codes: new Set() }
  unfollow = () => {}
  onStopped = () => {}
  /** @type {Promise<void>} */
  stopped = new Promise(resolve => { this.onStopped = resolve })

  /**
   * @param {Engine} engine
   * @param {string} name
   * @param {Handler} handler
   * @param {WorkOptions} options
   */
  constructor(engine, name, handler, { concurrency = 1, onError }) {
    if (typeof name !== 'string' || !/^[^.]+\.[^.]+$/.test(name)) throw new TypeError('the name must be MOUNT.TASK, such as shop.charge')
    if (typeof handler !== 'function') throw new TypeError('a worker needs a handler')
    if (!Number.isInteger(concurrency) || concurrency < 1 || concurrency > 1000) throw new RangeError('concurrency must be from 1 to 1,000')
    this.engine = engine
    this.name = name
    this.handler = handler
    this.concurrency = concurrency
    this.hasCallback = Boolean(onError)
    this.onError = onError ?? ((error, task) => console.error('worker of %s: %s', name, error.code === 'UNKNOWN_COMMAND' && !task
      ? `the cluster has no task ${name}; waiting for a deploy that declares it` : `${error.code}: ${error.message}`))
    this.follow(0)
    engine.workers.add(this)
  }

  /** @param {number} failures in a row, as while the service is not deployed */
  follow(failures) {
    const onValue = (/** @type {unknown} */ value) => {
      failures = 0
      this.lastCode = ''
      this.ready = value ? ++this.updates : 0
      this.advance()
    }
    const onError = (/** @type {TidelockError} */ error) => {
      this.ready = 0
      if (error.ended) {
        const timer = setTimeout(() => this.follow(failures + 1), backoff(failures))
        this.unfollow = () => clearTimeout(timer)
      }
      this.warn(error)
    }
    const args = (/** @type {string | undefined} */ id) => encode([`${this.name}.ready`, [], id ?? null])
    this.unfollow = this.engine.follow(new Stream(this.engine, 'tidelock.live', args, onValue, { onError }))
  }

  freeSlots() {
    return this.concurrency - this.busy + Math.min(this.hung, HUNG_MAX)
  }

  advance() {
    if (!this.reporting && this.finished.length > 0) this.reportFinished()
    if (this.taking) return
    if (!this.stopping && this.ready && this.freeSlots() > 0) this.take(this.beginTake())
    if (!this.stopping || this.busy > this.hung) return
    clearInterval(this.renewer)
    this.engine.workers.delete(this)
    this.onStopped()
  }

  /** @returns {Take} */
  beginTake() {
    this.taking = true
    return { ready: this.ready, began: now(), lease: Array.from({ length: 3 }, () => Math.random().toString(36).slice(2)).join('') }
  }

  /** @param {Take} take */
  async take(take) {
    // After a lost answer, the tasks are no longer ready, and only the same lease gets them.
    this.endTake(take, await this.repeat('take', encode([take.lease, Math.max(1, this.freeSlots())]),
      code => this.stopping || !this.ready && !TEMPORARY.includes(code)).then(({ value }) => value, () => undefined))
  }

  /** @type {(take: Take, answer: any) => void} */
  endTake({ lease, began, ready }, answer) {
    if (answer?.tasks.length > 0 && this.engine.workers.has(this)) {
      this.renewEvery(answer.lease_ms)
      for (const taken of answer.tasks) this.run(taken, lease, began, answer.timeout_ms)
    } else if (this.ready === ready) {
      this.ready = 0
    }
    this.taking = false
    this.advance()
  }

  /** @type {(taken: Omit<Task, 'signal' | 'progress'> & { input: unknown }, lease: string, began: number, timeout: number) => Promise<void>} */
  async run({ id, key, attempt: number, input, traceparent }, lease, began, timeout) {
    let reports = 0
    const progress = (/** @type {unknown} */ value) => this.noteProgress(attempt, { id, key, attempt: number, number: ++reports, value })
    const controller = new AbortController(), task = { id, key, attempt: number, traceparent, signal: controller.signal, progress }
    /** @type {Attempt} */
    const attempt = { task, lease, controller, deadline: began + timeout, leasedUntil: began + this.leaseMs, outcome: '' }
    this.abort(this.held.get(id), 'LOST', 'the task has a newer attempt')
    this.held.set(id, attempt)
    this.busy++
    /** @type {any} */
    let timer = setTimeout(() => {
      timer = setTimeout(() => this.giveUp(attempt), HUNG_MS)
      this.abort(attempt, 'TIMEOUT', 'the attempt has timed out')
    }, Math.min(timeout, DELAY_MAX_MS))
    timer.unref?.()
    let outcome
    try {
      outcome = { result: await this.handler.call(undefined, input, task) }
    } catch (error) {
      const { code, data, definite, retry } = error instanceof TaskError ? error : new TaskError('WORKER_ERROR')
      outcome = { error: attempt.error = { code, message: messageOf(error), data, definite, retry } }
      if (!this.hasCallback) this.printFailure(task, code, error instanceof TaskError ? messageOf(error) : error)
      else if (!(error instanceof TaskError)) notify(this.onError, error, task)
    }
    clearTimeout(timer)
    if (attempt.hung) this.hung--
    this.end(attempt, outcome)
    this.finished.push(attempt)
    queueMicrotask(() => this.advance()) // attempts that end together share a report
  }

  /** @type {(attempt: Attempt, report: object) => void} */
  noteProgress(attempt, report) {
    if (attempt.outcome) return
    try {
      const json = encode(report)
      if (new TextEncoder().encode(json).length > PROGRESS_BYTES_MAX) throw failure('TOO_LARGE', 'the value is larger than 4,096 bytes')
      attempt.progress = json
    } catch (/** @type {any} */ error) {
      this.progressRefused(attempt, error)
    }
    if (!this.pacing) this.paceProgress()
  }

  async paceProgress() {
    this.pacing = true
    for (let unsent; (unsent = [...this.held.values()].filter(one => one.progress && !one.outcome)).length > 0;) {
      await this.sendProgress(unsent)
      await this.engine.pause(PROGRESS_MS * Math.ceil(unsent.length / PROGRESS_REPORTS_MAX))
    }
    this.pacing = false
  }

  /** @type {(attempts: Attempt[]) => Promise<void>} */
  async sendProgress(attempts) {
    for (let at = 0; at < attempts.length; at += PROGRESS_REPORTS_MAX) {
      const batch = attempts.slice(at, at + PROGRESS_REPORTS_MAX).filter(one => one.progress), reports = batch.map(one => one.progress)
      if (batch.length === 0) continue
      const { value, error } = await this.repeat('progress', `[[${reports}]]`, code => !TEMPORARY.includes(code))
        .then(({ value }) => ({ value, error: undefined }), error => ({ value: [], error }))
      for (const [i, one] of batch.entries()) {
        const refusal = error ?? value[i]
        if (batch.length > 1 && UNACCEPTABLE.includes(error?.code)) await this.sendProgress([one])
        else if (refusal?.code && refusal.code !== 'CLOSED') this.progressRefused(one, refusal)
        if (one.progress === reports[i]) one.progress = undefined
      }
    }
  }

  /** @type {(attempt: Attempt, error: { code: string, message: string }) => void} */
  progressRefused(attempt, { code, message }) {
    if (!this.refusals.has(code)) this.tell(attempt, code, `its progress was refused: ${message}`)
    this.refusals.add(code)
  }

  /** @type {(task: Task, code: string, detail: unknown) => void} */
  printFailure({ id, attempt }, code, detail) {
    if (now() >= this.printed.until) this.printed = { until: now() + QUIET_MS, codes: new Set() }
    if (!this.printed.codes.has(code)) console.error('worker of %s: task %d, attempt %d: %s:', this.name, id, attempt, code, detail)
    this.printed.codes.add(code)
  }

  /** @type {(attempt: Attempt, outcome: object) => void} */
  end(attempt, outcome) {
    const { id, key, attempt: number } = attempt.task
    try {
      attempt.outcome = encode({ id, key, attempt: number, ...outcome })
    } catch (error) {
      this.reject(attempt, error)
    }
  }

  /** @param {Attempt} attempt */
  giveUp(attempt) {
    attempt.hung = true
    this.tell(attempt, 'HANDLER_HUNG', 'the handler still runs after its timeout'
      + (++this.hung > HUNG_MAX ? `, and keeps its slot because ${HUNG_MAX} others hang; restart the worker` : ', so its slot is freed'))
    this.advance()
  }

  /** @type {(attempt: Attempt, code: string, message: string) => void} */
  tell({ task }, code, message) {
    notify(this.onError, failure(code, `task ${task.id} (key ${task.key}): ${message}`, false), task)
  }

  /** @type {(attempt: Attempt | undefined, code: string, message: string) => void} */
  abort(attempt, code, message) {
    if (!attempt || this.held.get(attempt.task.id) !== attempt) return
    this.held.delete(attempt.task.id)
    if (attempt.outcome) return // its own report may have ended the lease
    attempt.leasedUntil = 0
    attempt.controller.abort(new TaskError(code, message))
  }

  /**
   * Replaces an outcome that cannot be sent or stored. An error only loses its data. A result ends the task, because another
   * attempt would repeat the effect and fail in the same way.
   * @type {(attempt: Attempt, cause: unknown) => void}
   */
  reject(attempt, cause) {
    if (attempt.error?.data !== undefined) {
      attempt.error = { ...attempt.error, data: undefined, message: `(its data was dropped) ${attempt.error.message}` }
      return this.end(attempt, { error: attempt.error })
    }
    const error = attempt.error = { code: 'BAD_RESULT', message: messageOf(cause), retry: false }
    this.end(attempt, { error })
    attempt.rejected = true
    notify(this.onError, new TaskError(error.code, error.message, { retry: false }), attempt.task)
  }

  async reportFinished() {
    this.reporting = true
    let length = 0
    const batch = this.finished.splice(0, this.finished.filter((one, i) => (length += one.outcome.length) <= REPORT_LENGTH || i === 0).length)
    if (batch.some(one => one.progress)) await this.sendProgress(batch)
    const most = Math.min(this.freeSlots() + batch.length, this.concurrency)
    await (this.taking || this.stopping || most < 1 || now() < this.exchangeAt ? this.report(batch) : this.exchange(batch, most))
    this.reporting = false
    this.advance()
  }

  /**
   * Reports outcomes, and fills their slots in the same log entry. Even if no task is ready, that saves the entry of `done`.
   * @type {(batch: Attempt[], most: number) => Promise<void>}
   */
  exchange(batch, most) {
    const take = this.beginTake()
    return this.repeat('exchange', `[[${batch.map(one => one.outcome)}],"${take.lease}",${most}]`, () => true, batch).then(({ value }) => {
      this.checkCounted(batch, value[0])
      this.release(batch)
      this.endTake(take, value[1])
    }, error => {
      if (error.code === 'UNKNOWN_COMMAND') this.exchangeAt = now() + NO_EXCHANGE_MS
      if (batch[0].repeated) this.take(take)
      else this.taking = false
      return this.report(batch)
    })
  }

  /** @type {(batch: Attempt[], counted: boolean[]) => void} */
  checkCounted(batch, counted) {
    for (const [i, one] of batch.entries()) {
      // While the lease holds, the answer false to a repetition means that the first report has counted.
      if (counted[i] || one.error || one.repeated && now() < Math.min(one.leasedUntil, one.deadline)) continue
      this.tell(one, 'NOT_COUNTED', `the task had already ended, so its result ${one.repeated ? 'may not have counted' : 'did not count'}`)
    }
  }

  /** @param {Attempt[]} batch */
  release(batch) {
    for (const one of batch) if (this.held.get(one.task.id) === one) this.held.delete(one.task.id)
    this.busy -= batch.length
  }

  /** @type {(batch: Attempt[]) => Promise<void>} */
  async report(batch) {
    try {
      const { value: counted } = await this.repeat('report', `[[${batch.map(one => one.outcome)}]]`,
        code => UNACCEPTABLE.includes(code) || code === 'QUOTA' || this.stopping && (code === 'DENIED' || code === 'UNKNOWN_COMMAND'), batch)
      this.checkCounted(batch, counted)
    } catch (/** @type {any} */ error) {
      const isRefused = UNACCEPTABLE.includes(error.code), isFull = error.code === 'QUOTA' && !this.disposed
      if ((isRefused || isFull) && batch.length > 1) return void await Promise.all(batch.map(one => this.report([one])))
      if (isFull) return this.postpone(batch[0], error)
      if (isRefused && !batch[0].rejected) {
        this.reject(batch[0], error)
        return this.report(batch)
      }
      for (const one of batch) this.tell(one, error.code, `the outcome was not reported: ${error.message}`)
    }
    this.release(batch)
  }

  /**
   * Reports an outcome that a full state has refused again later, and alone, so that smaller ones pass.
   * @type {(attempt: Attempt, error: TidelockError) => void}
   */
  postpone(attempt, error) {
    if (!attempt.pause) this.tell(attempt, 'QUOTA', `the worker keeps the outcome until there is room: ${error.message}`)
    attempt.pause = Math.min(2 * (attempt.pause ?? 50), 5000)
    this.engine.pause(attempt.pause).then(() => this.report([attempt])).then(() => this.advance())
  }

  /** @param {number} leaseMs a deploy may change it */
  renewEvery(leaseMs) {
    if (leaseMs === this.leaseMs) return
    this.leaseMs = leaseMs
    clearInterval(this.renewer)
    const interval = Math.min(leaseMs / 3, 60_000)
    this.renewer = setInterval(async () => {
      const attempts = [...this.held.values()], began = now()
      if (attempts.length === 0) return
      try {
        const leases = encode([[...new Set(attempts.map(one => one.lease))]])
        const ids = new Set((await this.engine.request(`${this.name}.renew`, leases, { timeout: Math.max(interval, 1000) }, 'work')).value)
        for (const one of attempts) {
          if (ids.has(one.task.id)) one.leasedUntil = began + leaseMs
          else this.abort(one, 'LOST', 'the task was cancelled, or its lease ran out')
        }
      } catch (/** @type {any} */ error) {
        this.warn(error)
      }
    }, interval)
  }

  /** @type {(action: string, args: string, isFinal: (code: string) => boolean, batch?: Attempt[]) => Promise<{ value: any }>} */
  async repeat(action, args, isFinal, batch = []) {
    for (let failures = 0; ; failures++) {
      try {
        const answer = await this.engine.request(`${this.name}.${action}`, args, {}, 'work')
        for (const one of batch) one.repeated ||= /** @type {{ repeated?: boolean }} */ (answer).repeated
        return answer
      } catch (/** @type {any} */ error) {
        for (const one of batch) one.repeated ||= !error.definite
        if (this.engine.dialer.state === 'closed' || this.disposed || isFinal(error.code)) throw error
        this.warn(error)
        await this.engine.pause(backoff(failures))
      }
    }
  }

  /** @param {TidelockError} error */
  warn(error) {
    const isOutage = OUTAGE.includes(error.code)
    if (isOutage ? !this.inOutage : error.code !== this.lastCode && error.code !== 'CLOSED') notify(this.onError, error)
    if (isOutage) this.inOutage = true
    else this.lastCode = error.code
  }

  stop() {
    this.stopping = true
    this.unfollow()
    this.advance()
    return this.stopped
  }

  // `await using` closes the client only afterwards, so nothing could end a wait for a cluster that is gone.
  dispose() {
    this.disposed = true
    return this.stop()
  }

  // The client is closed, so no outcome can be reported.
  close() {
    this.stop()
    clearInterval(this.renewer)
    this.engine.workers.delete(this)
    for (const attempt of this.held.values()) this.abort(attempt, 'CLOSED', 'the client is closed')
  }
}
