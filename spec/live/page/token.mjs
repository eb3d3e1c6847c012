// The page of a node that wants a token.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { openBrowser } from './browser.mjs'

const [port, file, folder] = process.argv.slice(2)
const browser = await openBrowser(folder)
const page = await browser.open(`https://127.0.0.1:${port}/`)

async function enter(token) {
  await page.until('document.activeElement?.id === "token-field"')
  await page.type(token)
  await page.press('Enter')
}

await browser.step('a page without a token asks for one', async () => {
  await page.until('/needs a token with the role read/.test(document.body?.innerText)')
  await enter('wrong')
  await page.until('/this token is not known here/.test(document.body?.innerText)')
}, page)

await browser.step('with a token it shows the cluster and its services', async () => {
  await enter(readFileSync(file, 'utf8').trim())
  await page.until('document.querySelectorAll("#members tr").length === 1 && /kv/.test(document.getElementById("places").innerText)')
  await page.until('/needs the role read for all services/.test(document.getElementById("notable").innerText)')
  assert.equal(await page.run('document.getElementById("token")'), null)
}, page)

await browser.close()
