// The page of a cluster that gets a snapshot format, and a policy whose reasons look like markup.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { openBrowser } from './browser.mjs'

const [port, binary, policy, folder] = process.argv.slice(2)
const browser = await openBrowser(folder)
const page = await browser.open(`http://127.0.0.1:${port}/`)
const shows = (id, pattern) => page.until(`${pattern}.test(document.getElementById('${id}').innerText)`)
const deploy = (...words) => execFileSync(binary, ['deploy', '--yes', '--to', `127.0.0.1:${port}`, ...words], { stdio: 'pipe' })

await browser.step('it names the defaults and the last snapshot', async () => {
  await shows('facts', /Snapshot\s+at entry \d+, [\d,]+ bytes, \d+ seconds? old\s+Format\s+rows.*\s+Policy\s+manual\n/)
  await shows('decisions', /^none$/)
}, page)

await browser.step('it shows decisions with their reasons as text', async () => {
  deploy('--format', 'examples/formats/jsonl.lua')
  deploy('--policy', policy)
  await shows('facts', /Format\s+jsonl, version 1\s+Policy\s+flap, version 7/)
  await shows('decisions', /The policy waits\s+transfer \d is delayed[^]*policy, entry \d+ ✓ done\s+<img src=x> is <b>closer<\/b>/)
  assert.equal(await page.run('document.querySelector("#decisions img")'), null)
  await page.run('document.getElementById("decisions").scrollIntoView({ block: "end" })')
}, page)

await browser.close()
