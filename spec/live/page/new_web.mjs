// The page of `tidelock new stock --web`, as `tidelock dev` serves it.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { openBrowser } from './browser.mjs'

const [url, devUrl, path, folder] = process.argv.slice(2)
const browser = await openBrowser(folder)
const one = await browser.open(url), other = await browser.open(url)
const click = (page, value) => page.run(`document.querySelector('button[value=${value}]').click()`)
const shows = (page, selector, text) => page.until(`document.querySelector('${selector}')?.textContent === ${JSON.stringify(text)}`)

await browser.step('a command in one window changes the list in the other', async () => {
  await one.until('document.querySelector("form")?.onsubmit != null')
  await one.run('document.querySelector("input").value = "<img src=x>"')
  await click(one, 'add')
  await shows(other, 'li', '<img src=x>: 1')
  assert.equal(await other.run('document.images.length'), 0)
}, one, other)

await browser.step('a refusal is shown', async () => {
  await click(other, 'take')
  await shows(other, '#error', 'there are not so many')
}, other)

const dev = await browser.open(devUrl)
await dev.until('document.querySelectorAll("#logins a").length === 2')
const [annsLink, bobsLink] = await dev.run('[...document.querySelectorAll("#logins a")].map(link => link.href)')

await browser.step("the links of dev's page make two windows two users", async () => {
  await shows(dev, '#logins', 'Open stock.html asannbob')
  await shows(one, '#user', 'Not logged in. Under tidelock dev, calls still run, but without ctx.user. To log in, open a link that it has printed.')
  await one.send('Page.navigate', { url: annsLink }) // only the fragment changes, so the page is not loaded again
  await other.go('about:blank')
  await other.send('Page.navigate', { url: bobsLink })
  await shows(one, '#user', 'Logged in as dev|ann')
  await shows(other, '#user', 'Logged in as dev|bob')
  for (const page of [one, other]) assert.equal(await page.run('location.href'), url)
  await click(other, 'add')
  await shows(one, 'li:last-child', 'apples: 1')
}, one, other, dev)

await browser.step('the page refuses a link under another host name', async () => {
  const visitor = await browser.open('about:blank')
  await visitor.send('Page.navigate', { url: annsLink.replace('127.0.0.1', 'stock.localhost') })
  await visitor.until('/only on localhost/.test(document.querySelector("#error")?.textContent)')
  await shows(visitor, 'li', '<img src=x>: 1')
  await shows(visitor, '#user', 'Not logged in.')
})

await browser.step("the list's error is shown exactly while the list fails", async () => {
  const service = path.replace(/html$/, 'lua'), source = readFileSync(service, 'utf8')
  writeFileSync(service, source.replace('return ctx.db.counts:list',
    "if ctx.state.counts.apples then return ctx.fail('OFF', 'no list') end\n$&"))
  await other.until('/no list/.test(document.body.innerText) && !document.querySelector("li")')
  await click(other, 'add')
  await shows(other, '#waiting', '')
  assert.match(await other.run('document.body.innerText'), /no list/)
  writeFileSync(service, source)
  for (const page of [one, other]) {
    await shows(page, 'li:last-child', 'apples: 2')
    assert.doesNotMatch(await page.run('document.body.innerText'), /no list/)
  }
}, one)

await browser.step('both windows reload when the page is saved', async () => {
  writeFileSync(path, readFileSync(path, 'utf8').replace('<h1>stock', '<h1>saved'))
  for (const page of [one, other]) await shows(page, 'h1', 'saved')
  await shows(one, 'li', '<img src=x>: 1')
  await shows(one, '#user', 'Logged in as dev|ann')
  await shows(other, '#user', 'Logged in as dev|bob')
}, one, other)

await browser.close()
