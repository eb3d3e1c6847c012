// Checks at the prompts of crowded.lua that a lack of room hides nothing that the audience needs.
//
//   node spec/live/page/crowded.mjs REPORT [FOLDER_FOR_PICTURES]
import assert from 'node:assert/strict'
import { pathToFileURL } from 'node:url'
import { openBrowser } from './browser.mjs'
import { settle, visibleTexts } from './screen.mjs'

const [report, folder] = process.argv.slice(2)
const browser = await openBrowser(folder), page = await browser.open('about:blank')
await page.send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-reduced-motion', value: 'reduce' }] })
await page.resize(1280, 720)
await page.go(pathToFileURL(report).href)

const seen = selector => visibleTexts(page, selector)

async function next(prompt) {
  await page.press('ArrowRight')
  await page.until(`document.getElementById('headline').textContent === '${prompt}'`)
  await settle(page)
}

async function seeValuesAndCalls() {
  assert.deepEqual(await seen('.node .answer'), Array(4).fill('green'))
  assert.deepEqual((await seen('.caller .what')).slice(-3), ['kv.set colour green', 'kv.get colour', 'kv.get size'])
  const results = await seen('.caller :is(.result, .long)')
  for (const result of ['ok', '→ green', 'NOT_FOUND']) assert.ok(results.includes(result), `${result} is not among ${results}`)
}

for (const focus of ['nodes', 'nodes logs', 'nodes code', 'nodes code logs', 'nodes calls events', 'nodes logs timeline']) {
  await browser.step(`crowded keeps values and calls with ${focus}`, async () => {
    await next(focus)
    await seeValuesAndCalls()
  }, page)
}

await browser.step('crowded keeps values and calls on a phone', async () => {
  await page.resize(390, 844)
  await settle(page)
  await seeValuesAndCalls()
}, page)

await browser.step('crowded names a paused leader and the voters', async () => {
  await page.resize(1280, 720)
  await next('joint, nodes')
  assert.deepEqual((await seen('.node.paused .role')).sort(), ['paused', 'paused leader'])
  assert.match(String(await seen('.sets text')), /^old voters 1 2 3,new voters \d \d 4$/)
}, page)

await browser.step('crowded names both sets of voters or neither', async () => {
  await next('joint, nodes logs')
  assert.deepEqual((await seen('#nodes tr.paused th span')).sort(), ['paused', 'paused leader'])
  for (const height of [1000, 900, 800, 760, 720]) {
    await page.resize(1280, height)
    await settle(page)
    assert.notEqual((await seen('.sets text')).length, 1, `at a height of ${height}`)
  }
}, page)

await browser.close()
assert.deepEqual(browser.said, [])
