// Drives the JavaScript client; see README.md. node driver.mjs CLIENT_MODULE
import { exec } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
const { connect, TaskError } = await import(process.argv[2])
let db, streams, changed = () => {}, worker, seen, connected, liveErrors

const described = ({ code, definite, data }) => ({ code, definite, data })

async function until(condition, timeout = 30000) {
  for (const end = Date.now() + timeout; !condition() && Date.now() < end;) await new Promise(resolve => setTimeout(resolve, 5))
  return condition()
}

function startWorker(seen) {
  const onError = seen.prints ? undefined : ({ code, message }) => seen.errors.push({ code, message })
  worker = db.work(seen.name, (input, task) => handle(seen, input, task), { concurrency: seen.concurrency, onError })
}

async function handle(seen, input, { key, attempt, signal, progress }) {
  seen.attempts.push({ n: input.n, key, attempt })
  seen.peak = Math.max(seen.peak, ++seen.running)
  if (input.crash) {
    await null // the other attempts of the take begin first
    await ops.connect(connected)
    startWorker(seen)
    seen[`crashed${attempt}`] = true
  }
  for (let value = 1; value <= input.count; value++) progress(value)
  if (input.progress_bytes) progress('x'.repeat(input.progress_bytes))
  if (input.hang) await until(() => seen[input.hang])
  if (input.wait) await until(() => signal.aborted || seen[input.wait])
  seen.running--
  seen.finished++
  if (input.wait && signal.aborted) return seen.aborted = 'aborted'
  if (input.last) progress(input.last)
  seen[`returned${input.n}`] = true
  if (input.data_bytes) input.fail.data = 'x'.repeat(input.data_bytes)
  const { code, ...options } = input.fail ?? {}
  if (code) throw new TaskError(code, 'no'.repeat(2e6), options)
  if (input.raise) throw Object.assign(new Error('it broke'), { code: 'DENIED', definite: true })
  if (input.nested) return Array.from({ length: input.nested }).reduce(inner => [inner], 1)
  return input.unencodable ? new Set() : input.bytes ? 'x'.repeat(input.bytes) : input.result
}

const ops = {
  async connect(request) {
    const { addresses, login, ca, ttl, timeout, discover, cluster_id: clusterId } = connected = request
    const token = login ? async () => (await promisify(exec)(login)).stdout : request.token
    await db?.close()
    db = connect(addresses, { ...token && { token }, timeout, ttl, discover, ...clusterId && { clusterId }, ca: ca && readFileSync(ca) })
    streams = {}
    liveErrors = []
  },
  async lives({ key, count, close }) {
    await Promise.all(Array.from({ length: count }, (_, i) => new Promise(settled => {
      const stop = db.live('c.count', [`${key}_${close ? 'closed' : i}`], () => settled(close && stop()),
        error => settled(liveErrors.push(described(error))))
    })))
    return { errors: liveErrors }
  },
  async follow({ key }) {
    const { live, watch } = streams = { live: { items: [] }, watch: { items: [] } }
    const failed = stream => error => { stream.error = described(error); changed() }
    await new Promise(started => db.live('c.count', [key], value => { live.items.push(value); started(); changed() }, failed(live)))
    await new Promise(onStart =>
      db.watch('c.added', event => { watch.items.push(event.data); changed() }, { prefix: key, onStart, onError: failed(watch) }))
  },
  async call({ name, args, count, width = 4 }) {
    const results = []
    await Promise.all(Array.from({ length: width }, async () => {
      while (count-- > 0) results.push(await db.call(name, args)
        .then(value => ({ value, live: streams.live?.items.at(-1) }), error => ({ error: described(error) })))
    }))
    return { results }
  },
  async collect({ last, timeout }) {
    await new Promise(done => {
      setTimeout(done, timeout).unref()
      changed = () => Object.values(streams).every(stream => stream.error || stream.items.at(-1) === last) && done()
      changed()
    })
    return streams
  },
  work({ name, concurrency, prints }) {
    startWorker(seen = { name, concurrency, prints, attempts: [], errors: [], running: 0, finished: 0, peak: 0 })
  },
  async progress({ attempts = 0, finished = 0, errors = 0, code, open, flag, forget, timeout }) {
    seen.open ||= open
    if (forget) seen.errors = []
    const late = !await until(() => seen.attempts.length >= attempts && seen.finished >= finished && (!flag || seen[flag])
      && seen.errors.filter(error => !code || error.code === code).length >= errors, timeout)
    return { late, errors: seen.errors }
  },
  async stop() {
    const stopped = worker.stop()
    seen.open = true
    await stopped
    return seen
  },
}

for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line)
  console.log(JSON.stringify(await ops[request.op](request) ?? {}))
}
process.exit()
