// Streams of a cluster with tokens in a browser: below the path prefix of a proxy, from other origins, and while nodes are down.
// in_browser.lua stops and starts the two nodes when a step has been printed.
import assert from 'node:assert/strict'
import { openBrowser } from './browser.mjs'

const [one, two, ofManual, plain, token, folder] = process.argv.slice(2)
const browser = await openBrowser(folder)
const page = await browser.open(`https://127.0.0.1:${plain}/db/`) // this proxy answers 502 while the nodes are down
const FORM = `document.querySelector('form[aria-label="kv.get"]')`
const ROWS = 'document.getElementById("data-rows").textContent'
const ANSWER = `${FORM}.querySelector('pre')?.textContent`

// Opens an EventSource as `name`, which counts errors and retry events, and keeps its last message.
function listen(window, name, address, options = {}) {
  return window.run(`var ${name} = new EventSource(${JSON.stringify(address)}, ${JSON.stringify(options)})
    ${name}.errors = ${name}.retries = 0
    ${name}.onerror = () => ${name}.errors++
    ${name}.addEventListener('retry', () => ${name}.retries++)
    ${name}.onmessage = event => { ${name}.last = JSON.parse(event.data) }; 0`)
}

await browser.step('the page works below a prefix', async () => {
  await page.until('document.activeElement?.id === "token-field"')
  await page.type(token)
  await page.press('Enter')
  await page.until(`document.querySelectorAll("#members tr").length === 2 && ${FORM}`)
  await page.run(`${FORM}.querySelector('input').value = 'k'; ${FORM}.querySelector('[aria-pressed]').click()`)
  await page.until(`${ANSWER} === '"before"'`)
  await page.until(`${ROWS} === 'kbefore'`)
}, page)

const guests = await browser.open(`https://127.0.0.1:${plain}/db/page/lab.html`)
await browser.step('so do the lab and guests.html', async () => {
  await guests.until('document.querySelector("svg circle")')
  assert.equal(await guests.run(`fetch('/db/v1/tidelock/tokens', { method: 'POST', body: '["anonymous","",{"guests":"write"},0]',
    headers: { 'Content-Type': 'application/json', Authorization: 'Bearer ${token}' } }).then(answer => answer.status)`), 200)
  await guests.go(`https://127.0.0.1:${plain}/db/files/guests.html`)
  await guests.run('document.getElementById("name").value = "Ada"; document.getElementById("form").requestSubmit()')
  await guests.until('document.querySelector("li span")?.textContent === "Ada"')
  assert.deepEqual(browser.said.filter(line => / 404 /.test(line) && !/favicon/.test(line)), [])
}, guests)

const member = await browser.open(`https://127.0.0.1:${two}/files/guests.html`)
const QUERY = 'v1/kv/get?live&key=k'
await browser.step('the page of another member authenticates by cookie, and in the address', async () => {
  await member.run(`document.cookie = 'tidelock_token=${token}; Path=/; SameSite=Strict; Secure'`)
  await listen(member, 'cookie', `https://127.0.0.1:${one}/${QUERY}`, { withCredentials: true })
  await listen(member, 'address', `https://localhost:${one}/${QUERY}&tidelock_token=${token}`)
  await listen(member, 'none', `https://localhost:${one}/${QUERY}`)
  await listen(guests, 'proxied', `https://127.0.0.1:${ofManual}/db/${QUERY}`, { withCredentials: true })
  await member.until('cookie.last === "before" && address.last === "before" && none.readyState === EventSource.CLOSED')
  await guests.until('proxied.last === "before"')
})

await browser.step('streams keep retrying while no node runs', async () => {
  await guests.until('proxied.errors >= 2')
  await page.until('/not live/.test(document.getElementById("data-note").textContent)')
  await page.until(`/no connection/.test(${FORM}.textContent)`)
  await guests.run('document.getElementById("name").value = "Bob"; document.getElementById("form").requestSubmit()')
})

await browser.step('and while there is no leader', () => member.until('cookie.retries > 0 && address.retries > 0'))

await browser.step('then all are current again', async () => {
  await member.until('cookie.last === "after" && address.last === "after"')
  await guests.until('proxied.last === "after" && document.querySelectorAll("li span").length === 2')
  await page.until(`${ANSWER} === '"after"' && ${ROWS} === 'kafter'`)
}, page, guests)

await browser.close()
