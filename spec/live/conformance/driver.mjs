// Drives the JavaScript client; see README.md. node driver.mjs CLIENT_MODULE
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
const { connect } = await import(process.argv[2])
let db, streams, changed = () => {}

const described = ({ code, definite, data }) => ({ code, definite, data })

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
}

for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line)
  console.log(JSON.stringify(await ops[request.op](request) ?? {}))
}
process.exit()
