// Drives the JavaScript client; see README.md. node driver.mjs CLIENT_MODULE
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
const { connect, TaskError } = await import(process.argv[2])
let db, streams, changed = () => {}, worker, seen

const described = ({ code, definite, data }) => ({ code, definite, data })

async function until(condition) {
  for (const end = Date.now() + 30000; !condition() && Date.now() < end;) await new Promise(resolve => setTimeout(resolve, 5))
}

async function handle(input, { key, attempt, signal }) {
  seen.attempts.push({ n: input.n, key, attempt })
  seen.peak = Math.max(seen.peak, ++seen.running)
  if (input.wait) await until(() => signal.aborted || seen[input.wait])
  seen.running--
  if (signal.aborted) return seen.aborted = 'aborted'
  if (input.fail) throw new TaskError(input.fail.code, 'no'.repeat(2e6), input.fail)
  if (input.raise) throw Object.assign(new Error('it broke'), { code: 'DENIED', definite: true })
  if (input.nested) return Array.from({ length: input.nested }).reduce(inner => [inner], 1)
  return input.unencodable ? new Set() : input.bytes ? 'x'.repeat(input.bytes) : input.result
}

const ops = {
  async connect({ addresses, token, ca, ttl, timeout }) {
    await db?.close()
    db = connect(addresses, { token, timeout, ttl, ca: ca && readFileSync(ca) })
    streams = {}
  },
  async follow({ key }) {
    const { live, watch } = streams = { live: { items: [] }, watch: { items: [] } }
    const failed = stream => error => { stream.error = described(error); changed() }
    await new Promise(started => db.live('c.count', [key], value => { live.items.push(value); started(); changed() }, failed(live)))
    await new Promise(onStart =>
      db.watch('c.added', event => { watch.items.push(event.data); changed() }, { prefix: key, onStart, onError: failed(watch) }))
  },
  async call({ name, args, count }) {
    const results = []
    await Promise.all([1, 2, 3, 4].map(async () => {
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
  work({ name, concurrency }) {
    seen = { attempts: [], errors: 0, running: 0, peak: 0 }
    worker = db.work(name, handle, { concurrency, onError: () => seen.errors++ })
  },
  async progress({ attempts = 0, errors = 0, open, aborted }) {
    seen.open ||= open
    await until(() => seen.attempts.length >= attempts && seen.errors >= errors && (!aborted || seen.aborted))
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
