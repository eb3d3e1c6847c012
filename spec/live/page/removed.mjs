// The page of a node whose files somebody removes. Its snapshots fail. A directory under the name of its copy makes that fail, too.
import assert from 'node:assert/strict'
import { mkdirSync, renameSync, rmSync, rmdirSync } from 'node:fs'
import { openBrowser } from './browser.mjs'

const [port, data, folder] = process.argv.slice(2)
const browser = await openBrowser(folder)
const page = await browser.open(`http://127.0.0.1:${port}/`)
const problems = 'document.getElementById("problems").innerText'

await browser.step('it warns of an earlier file that no snapshot has', async () => {
  renameSync(`${data}/log-00000001`, `${data}/aside`)
  await page.until(`/no snapshot yet of removed files[^]*do not stop it[^]*the last snapshot failed/.test(${problems})`)
}, page)

await browser.step('the warning goes when somebody brings it back', async () => {
  renameSync(`${data}/aside`, `${data}/log-00000001`)
  await page.until(`!/removed/.test(${problems})`)
}, page)

await browser.step('it warns of a file that the node cannot put back', async () => {
  mkdirSync(`${data}/log-packing`)
  rmSync(`${data}/vote`)
  await page.until(`/cannot put back .file vote: [^]*do not stop it.*Remove the cause/.test(${problems})`)
  assert.doesNotMatch(await page.run(problems), /full|space/)
}, page)

await browser.step('the warning goes when the node has put it back', async () => {
  rmdirSync(`${data}/log-packing`)
  await page.until(`!/removed|full/.test(${problems})`)
}, page)

await browser.close()
