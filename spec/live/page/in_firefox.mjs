// Uses a show, dev's page and the lab in Firefox. same_texts.mjs plays the recordings there.
//
//   node spec/live/page/in_firefox.mjs ADDRESS_OF_THE_SHOW ADDRESS_OF_DEV ADDRESS_OF_THE_LAB [FOLDER_FOR_PICTURES]
import assert from 'node:assert/strict'
import { openFirefox } from './firefox.mjs'
import { settle, visibleTexts } from './screen.mjs'

const [show, dev, lab, folder] = process.argv.slice(2)
const { page, close, said } = await openFirefox(), { run, until } = page

const find = selector => `document.querySelector(${JSON.stringify(selector)})`
const says = (selector, pattern) => until(`${pattern}.test(${find(selector)}?.textContent)`)
const seen = selector => visibleTexts(page, selector)
const shoot = name => folder && page.shoot(`${folder}/firefox-${name}.png`)

async function click(selector) {
  await until(`${find(selector)}?.getBoundingClientRect().width > 0`)
  await settle(page)
  const { x, y, width, height } = await run(`${find(selector)}.getBoundingClientRect()`)
  await page.click(Math.round(x + width / 2), Math.round(y + height / 2))
}

await page.resize(1280, 720)

await page.go(show)
await says('#status.prompt', /painted/)
await settle(page)
assert.deepEqual(await seen('.node .answer'), ['green', 'green', 'green'])
assert.deepEqual(await seen('.caller :is(.who, .what, .result)'), ['Ann', 'ok', 'kv.set colour green'])
await click('#node-2 .body')
await click('#menu [name=kill]')
await says('#node-2 .role', /down/)
await shoot('show')
await click('#continue')
await says('#status.good', /has ended/)

await page.go(dev)
await says('#project', /kv\.lua/) // the name moves the links beside it
await click('#view-cluster')
const form = `${find('iframe')}.contentDocument.querySelector('[aria-label="kv.set"]')`
await until(`Boolean(${form})`)
await run(`[...${form}.querySelectorAll('input, textarea')].slice(0, 2).forEach(field => { field.value = 'teal' })`)
await run(`${form}.requestSubmit()`)
await until(`/teal/.test(${find('iframe')}.contentDocument.querySelector('#data-rows').textContent)`)
await says('.caller .what', /kv\.set/)
assert.match(String(await seen('.caller :is(.what, .result)')), /^ok,kv\.set/)
await shoot('dev')

await page.go(lab)
await says('#title', /How a write is committed/)
await click('#node-1 .body')
await click('#chosen [name=timeOut]')
await until(`Boolean(${find('#picture .message')})`)
assert.match(String(await seen('#node-1 .role')), /candidate|vote/)
await shoot('lab')

await close()
assert.deepEqual(said, [])
