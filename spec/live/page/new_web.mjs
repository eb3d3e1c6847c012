// The page of `tidelock new stock --web`, as `tidelock dev` serves it.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { openBrowser } from './browser.mjs'

const [url, path, folder] = process.argv.slice(2)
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

await browser.step('both windows reload when the page is saved', async () => {
  writeFileSync(path, readFileSync(path, 'utf8').replace('<h1>stock', '<h1>saved'))
  for (const page of [one, other]) await shows(page, 'h1', 'saved')
  await shows(one, 'li', '<img src=x>: 1')
}, one, other)

await browser.close()
