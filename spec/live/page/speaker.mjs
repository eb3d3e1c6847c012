// A speaker clicks in the show of the failover demo. Then a visitor plays the site's recordings, and reads its first screen.
//
//   node spec/live/page/speaker.mjs Chromium|Firefox ADDRESS_OF_THE_SHOW SITE [FOLDER_FOR_PICTURES]
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { openBrowser } from './browser.mjs'
import { openFirefox } from './firefox.mjs'
import { settle, visibleTexts } from './screen.mjs'

const [name, show, site, folder] = process.argv.slice(2)
const browser = name === 'Firefox' ? await openFirefox() : await openBrowser()
const page = browser.page ?? await browser.open('about:blank'), { run, until, press } = page

const find = selector => `document.querySelector(${JSON.stringify(selector)})`
const text = selector => run(`${find(selector)}.textContent`)
const says = (selector, pattern) => until(`${pattern}.test(${find(selector)}?.textContent)`)
const seen = selector => settle(page).then(() => visibleTexts(page, selector))
const boxOf = selector => run(`${find(selector)}.getBoundingClientRect().toJSON()`)
const visit = path => page.go(pathToFileURL(`${site}/${path}`).href)
const shoot = what => folder && settle(page).then(() => page.shoot(`${folder}/speaker-${name}-${what}.png`))

async function click(selector) {
  await until(`${find(selector)}?.getBoundingClientRect().width > 0`)
  await settle(page)
  const { x, y, width, height } = await boxOf(selector)
  await page.click(Math.round(x + width / 2), Math.round(y + height / 2))
}

async function tell(id, action) {
  await click(`#node-${id} .body`)
  await click(`#menu [name=${action}]`)
}

// The caption names a total, which the picture has as often as `copies`, and then its parts.
async function checkVerdict(demo, copies, unnumbered = 0) {
  await says('#caption', /^Verdict/)
  const [caption] = await seen('#caption')
  const [total, ...parts] = caption.replace(/\d voters|version \d/g, '').match(/\d+/g).map(Number)
  assert.equal(parts.reduce((a, b) => a + b, unnumbered), total, caption)
  const shown = await seen('#picture .answer, .replicas td')
  assert.ok(shown.filter(one => one === String(total)).length >= copies, `${caption}, beside ${shown}`)
  await shoot(demo)
}

await page.resize(1280, 720)
await page.go(show)
await says('#status.prompt', /kill the leader/)
const old = await until(`${find('.node.leader')}?.id.slice(5)`), story = await seen('#story, #status')
await tell(old, 'kill')
const leader = await until(`${find(`#node-${old}.down`)} && ${find('.node.leader')}?.id.slice(5)`)
await says('#caption', new RegExp(`^Node [^${old}] leads`))
assert.deepEqual(await seen('#notes, #status'), [`The speaker has killed node ${old}`, 'Next continues the script'])
await shoot('killed')

await press('ArrowLeft')
await says('#status.past', /kill the leader/)
assert.deepEqual(await seen('#story, #status'), story)
await press('ArrowRight')
await says('#status.prompt', /continues/)
await press('ArrowRight')
await says('#status.prompt', /restart/)
assert.doesNotMatch(await text('#story'), /speaker/)

await press('a')
await tell(old, 'start')
await until(find(`#node-${old}:not(.down)`))
await tell(leader, 'pause')
await says('#notes', /paused/)
assert.deepEqual(await seen('#notes'), [`The speaker has started node ${old}`, `The speaker has paused node ${leader}`])
assert.ok(await run(`${find('#calls')}.checkVisibility()`), 'a click must leave all parts shown')
await press('ArrowRight')
await says('#status.good', /has ended/)
assert.doesNotMatch(await text('#story'), /speaker/)
await checkVerdict('show', 3)

for (const [demo, ...expected] of [['failover', 3], ['grow', 3], ['deploy', 3, 1]]) { // the last also has the row of the colour
  await visit(`demos/${demo}.html`)
  await until(`(${find('#continue')}.click(), ${find('#continue')}.disabled)`)
  await checkVerdict(demo, ...expected)
}
assert.match(await text('#headline'), /1 refused/)
assert.match(String(await seen('#notes')), /is refused with CONFLICT,Apart from that CONFLICT, 0 calls failed$/)

// In a recording, the keys mean the same after a click.
await click('#moment')
await press('ArrowLeft')
await says('#headline.prompt', /^Next/)
for (const control of ['#parts', '#moment', '#back']) {
  await click(control)
  await until('document.activeElement === document.body')
}

await visit('demos/lock.html')
await until(`/process stalls/.test(${find('#headline')}.textContent) || ${find('#continue')}.click()`)
assert.match((await seen('[data-name=Bob] .what')).join(' '), /^acquire report bob [^…]*}$/)
await shoot('lock')

for (const [width, height] of [[1280, 720], [390, 844]]) {
  await page.resize(width, height)
  await visit('index.html')
  assert.equal(await text('.command code'), 'make demo')
  assert.ok((await boxOf('.command')).bottom <= height, `make demo is below the first screen at ${width}`)
  assert.ok(await run(`[...document.querySelectorAll('pre')].every(one => one.scrollWidth <= one.clientWidth)`), `code is cut at ${width}`)
  await shoot(`home-${width}`)
}
await click('.command a')
assert.ok(existsSync(fileURLToPath(await until(`${find('#source ~ p [download]')}?.href`))))

await browser.close()
assert.deepEqual(browser.said, [])
