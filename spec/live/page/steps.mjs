// The steps of somebody in a browser: steps.mjs PORT LEADER-PORT LEADER-PID TIDELOCK NEWER-CODE TRACE [FOLDER for pictures]. Node 3
// leads, and is killed at last.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { openBrowser } from './browser.mjs'
import { pick } from './dev_page.mjs'
import { followGuests } from './guests.mjs'
import { showRecorded } from './recorded.mjs'

const [port, leaderPort, leader, tidelock, newer, trace, folder] = process.argv.slice(2)
const browser = await openBrowser(folder)
const page = await browser.open(`http://127.0.0.1:${port}/`)
const { run, until } = page

// The functions run in the page. `form('kv.set')` is a form; `fill` types into its fields, in their order.
const HELPERS = `
  var form = name => document.querySelector('form[aria-label="' + name + '"]')
  var fill = (name, ...texts) => texts.forEach((text, i) => { form(name).querySelectorAll('input, select')[i].value = text })
  var send = (name, ...texts) => { fill(name, ...texts); form(name).requestSubmit() }
  var follow = name => form(name).querySelector("[aria-pressed]").click()
  var answer = name => form(name).querySelector('pre')?.textContent
  var text = id => document.getElementById(id).textContent`

const step = (what, work) => browser.step(what, work, page)

await run(HELPERS)

await step('shows the cluster', async () => {
  await until('text("headline").startsWith("Node 3 leads in term") && text("headline").endsWith("All 3 members are connected.")')
  assert.equal(await run('document.querySelectorAll("#members tr").length'), 3)
  await until('form("kv.set") && form("bank.total")')
})

await step('shows texts as texts', async () => {
  const markup = '<img src=x onerror=document.title=1>'
  await run(`send('kv.set', ${JSON.stringify(markup)}, ${JSON.stringify(markup)})`)
  await until('answer("kv.set") === "null"')
  await run('form("kv.list").requestSubmit()')
  await until('answer("kv.list")')
  assert.deepEqual(JSON.parse(await run('answer("kv.list")')), [[markup, markup]])
  assert.equal(await run('document.images.length'), 0)
})

await step('sends arguments as they are declared', async () => {
  await run('send("kv.set", "number", "7")')
  await until('answer("kv.set") === "null"')
  await run('send("kv.incr", "number", "5")')
  await until('answer("kv.incr") === "12"')
  await run('send("kv.mget", "number none")')
  await until('answer("kv.mget") === "[[12],[]]"')
})

await step('sends any name to a service that takes any', async () => {
  await run('send("raw.*", "hello", "[1, 2]")')
  await until('answer("raw.*") === \'["hello",1,2]\'')
})

await step('leads to the argument that was refused', async () => {
  await pick(page, 'bank.open', 'document')
  await run('send("bank.open", "ada", "-1")')
  await until('answer("bank.open")?.startsWith("BAD_ARGS: argument \'amount\'")')
  assert.equal(await run('document.activeElement === form("bank.open").querySelectorAll("input")[1]'), true)
})

await step('sends a command in a session if it needs one', async () => {
  await run('send("seat.take", "7")')
  await until('/^"[0-9a-f._-]+ has 7"$/.test(answer("seat.take"))')
})

await step('shows what was refused',
  () => until(`/✕ bank.open [0-9.]+ msBAD_ARGS: argument 'amount': must be at least 0/.test(text("notable"))`))

await step('follows a query', async () => {
  await run('fill("kv.get", "number"); follow("kv.get")')
  await until('answer("kv.get") === "12"')
  await run('send("kv.incr", "number", "1")')
  await until('answer("kv.get") === "13"')
})

await step('follows events', async () => {
  await run('document.querySelector("#events select").value = "kv"; document.querySelector("#events form").requestSubmit()')
  await until('document.querySelector("#events [aria-pressed=true]")')
  await run('send("kv.set", "short", "lived", "", "50ms")')
  await until('text("events").includes(`expired "short" "lived"`)')
})

const other = await browser.open(`http://127.0.0.1:${port}/`)
await other.run(HELPERS)

await browser.step('follows more queries than a browser has HTTP connections', async () => {
  await run('follow("kv.count")')
  await until('answer("kv.count") === "2"')
  await other.until('form("kv.list")')
  await other.run('follow("kv.list")')
  await other.until('answer("kv.list")')
  await other.run('follow("kv.count"); follow("guests.list"); follow("bank.total")')
  await run('follow("bank.total")')
  for (const window of [page, other]) await window.until('answer("bank.total") === "0"')
  await run('follow("bank.total")') // stops it
}, page, other)

await step('has new forms after a deploy and keeps the others', async () => {
  await run('fill("seat.take", "typed"); fill("bank.total", "typed")')
  execFileSync(tidelock, ['deploy', newer, '--to', `127.0.0.1:${port}`])
  await until('form("seat.leave")')
  assert.equal(await run('form("seat.take").querySelector("input").value + form("bank.total").querySelector("input").value'), 'typedtyped')
  assert.equal(await run('answer("kv.get")'), '13')
})

await showRecorded(browser, other, trace)
await followGuests(browser, other, port, leaderPort, async () => {
  const { leader: id } = await (await fetch(`http://127.0.0.1:${port}/v1/status`)).json()
  assert.equal(id, 3)
  process.kill(leader, 'SIGKILL')
})

await step('sees that the leader has died', async () => {
  await until('/^Node [12] leads in term .* does not reach node 3/.test(text("headline"))')
  assert.match(await run('text("members")'), /✕ not reached/)
  await run('send("kv.incr", "number", "1")')
  await until('answer("kv.get") === "14"')
})

// Of a missing icon, and of the dead node
const expected = /^(Failed to load resource: the server responded with a status of 4|WebSocket connection to .* failed)/
const unexpected = browser.said.filter(line => !expected.test(line))
await browser.close()
assert.deepEqual(unexpected, [])
