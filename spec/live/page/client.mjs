// What only a browser shows of the JavaScript client: client.mjs PORT. The node allows the origin http://localhost:PORT.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { openBrowser } from './browser.mjs'

const [port] = process.argv.slice(2)
const node = `http://127.0.0.1:${port}`
const sessions = async () => (await (await fetch(`${node}/v1/status`)).json()).sessions
const browser = await openBrowser()
const page = await browser.open(`http://localhost:${port}/files/tab.html`)
const outcome = call => page.run(`${call}.then(() => 'ok', error => error.code + ' ' + error.definite)`)

async function untilNoSession() {
  for (const end = Date.now() + 60000; await sessions() > 0; await sleep(50)) assert(Date.now() < end, 'the session stays')
}

await browser.step('a page of an allowed origin imports the client, and reads without a session', async () => {
  await page.run(`import('${node}/client.js').then(module => {
    window.connect = module.connect
    window.db = connect(undefined, { ttl: 3000, onSessionLost: () => { window.lost = true } })
    db.kv.get.live({ key: 'n' }, value => { window.seen = value }, () => {})
  })`)
  assert.equal(await outcome('db.kv.count()'), 'ok')
  assert.equal(await sessions(), 0)
})

await browser.step('values come back as they were sent', async () => {
  assert.equal(await page.run(`(async () => {
    const echo = value => db.kv.set('v', value).then(() => db.kv.get('v'))
    const [bytes, map, lookalike] = await echo([Uint8Array.of(255, 0), new Map([[Uint8Array.of(255), 1]]), { $base64: 'AA==' }])
    return [bytes instanceof Uint8Array, bytes, map instanceof Map, ...map, lookalike.$base64].join(' ')
  })()`), 'true 255,0 true 255,1 AA==')
  for (const value of ['NaN', '1n', '2 ** 60']) assert.equal(await outcome(`db.kv.set('v', ${value})`), 'BAD_ARGS true')
  assert.equal(await outcome('db.kv.set("v", "x".repeat(3e6))'), 'TOO_LARGE true')
})

await browser.step('await using closes a client', async () => {
  const used = `(async () => {
    await using other = connect()
    using stop = other.kv.count.live(() => {})
    await other.kv.count()
    return [other]
  })()`
  assert.equal(await page.run(`${used}.then(([other]) => other.state)`), 'closed')
})

await browser.step('a burst runs in order, up to the limit of unfinished calls', async () => {
  const results = await page.run(`Promise.all(Array.from({ length: 10001 },
    () => db.call('kv.incr', ['burst'], { timeout: 60000 }).catch(error => error.code)))`)
  assert.deepEqual(results, [...Array.from({ length: 10000 }, (_, i) => i + 1), 'BUSY'])
})

await browser.step('a tab that slept through its session goes on with another', async () => {
  await page.run('window.lost = false')
  await page.send('Page.setWebLifecycleState', { state: 'frozen' })
  await untilNoSession()
  await fetch(`${node}/v1/kv/set`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: '["n", 41]' })
  await page.send('Page.setWebLifecycleState', { state: 'active' })
  assert.deepEqual(await page.run('db.kv.incr("n").then(value => [value, seen, lost])'), [42, 42, true])
})

await browser.step('a page that is left ends its session', async () => {
  await page.run('db.close().then(() => connect().kv.incr("n"))')
  assert.equal(await sessions(), 1)
  await page.go(`http://localhost:${port}/livez`)
  await untilNoSession()
})

await browser.step('a page of another origin is refused', async () => {
  const site = createServer((_, response) => response.setHeader('Content-Type', 'text/javascript').end(readFileSync('build/src/web/client.js')))
  await once(site.listen(0, '127.0.0.1').unref(), 'listening')
  await page.go(`http://127.0.0.1:${site.address().port}/`)
  assert.equal(await outcome(`import('/client.js').then(({ connect }) => connect('localhost:${port}', { timeout: 2000 }).kv.count())`),
    'NO_LEADER true')
  assert.match(browser.said.join('\n'), /WebSocket.*403/)
})

await browser.close()
