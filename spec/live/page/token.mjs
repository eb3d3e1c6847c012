// The page of a node that wants a token.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { openBrowser } from './browser.mjs'

const [port, file, adminFile, folder] = process.argv.slice(2)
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

await browser.step('a restricted token sees the counts of its service and no rows', async () => {
  await page.until('/Rows need the role browse/.test(document.body.innerText)')
  assert.equal(await page.run('document.getElementById("data-maps").textContent'), 'kv.rows 1')
  assert.doesNotMatch(await page.run('document.body.textContent'), /teal|bank/)
}, page)

await browser.step('an administrator sees rows and their history', async () => {
  await page.run('document.getElementById("data-token").click()')
  await enter(readFileSync(adminFile, 'utf8').match(/tidelock_\w+/)[0])
  await page.until('document.getElementById("data-maps")?.textContent.includes("bank.") && /teal/.test(document.body.innerText)')
  await page.run('document.querySelector("#data-rows button").click(); document.getElementById("row-why").click()')
  await page.until('/kv.set ."colour","teal"/.test(document.getElementById("row-history").textContent)')
}, page)

await browser.close()
