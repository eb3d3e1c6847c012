// Checks at the prompts of labels.lua that labels wrap or move instead of being cut or hidden, and that they say what they belong to.
//
//   node spec/live/page/labels.mjs REPORT REPORT_OF_SEVEN_NODES [FOLDER_FOR_PICTURES]
import assert from 'node:assert/strict'
import { pathToFileURL } from 'node:url'
import { openBrowser } from './browser.mjs'
import { settle, visibleTexts } from './screen.mjs'

const [report, reportOfSeven, folder] = process.argv.slice(2)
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

// Runs in the page. Returns the signs of links that lie on an arrow, or further from their own link than they are wide.
function findMisplacedSigns() {
  const { document } = globalThis
  const pointsOf = root => [...root.querySelectorAll('.shaft')].flatMap(path =>
    Array.from({ length: path.getTotalLength() }, (_, i) => path.getPointAtLength(i).matrixTransform(path.getScreenCTM())))
  return [...document.querySelectorAll('.link:has(.lane) text')].filter(sign => {
    const { x, y, width, height } = sign.getBoundingClientRect()
    const isWithin = (point, reachX, reachY) => Math.abs(point.x - x - width / 2) < reachX && Math.abs(point.y - y - height / 2) < reachY
    return pointsOf(document).some(point => isWithin(point, width / 3, height / 3))
      || !pointsOf(sign.parentElement).some(point => isWithin(point, width, width))
  }).map(sign => sign.textContent)
}

await browser.step('labels of one-way links stand beside them', async () => {
  await next('one way')
  assert.deepEqual(await seen('.link text'), ['1→2 ✕', '2→3 ✕'])
  assert.deepEqual(await page.run(`(${findMisplacedSigns})()`), [])
}, page)

await browser.step('labels wrap a pin, name it in a legend, and stay text', async () => {
  assert.equal((await seen('#node-1 .answer')).join(' '), 'green, with a <b>yellow</b> border')
  assert.deepEqual(await seen('.pin:has(.sample)'), ['<i>colour</i>'])
  assert.deepEqual(await seen('.caller .who'), ['<u>Ann</u>'])
})

await browser.step('labels of the log name only a configuration that changes the members', async () => {
  await next('learner')
  const cells = await page.run(`[...document.querySelectorAll('#row-1 .entry[title*="(configuration)"]')].map(cell => cell.textContent)`)
  assert.ok(cells.length > 1, 'the zones have caused no configuration')
  assert.deepEqual(cells.filter(Boolean).map(text => text.replace(/^\d+/, '')), ['conf'])
}, page)

await browser.step('labels of wiped disks move into the picture', async () => {
  await next('wiped')
  assert.deepEqual(await seen('.badge'), Array(3).fill('disk wiped'))
}, page)

await browser.step('labels of tables are not empty', async () => {
  assert.equal(await page.run(`document.querySelectorAll('thead th:empty').length`), 0)
})

await browser.step('labels of seven nodes do not wrap into each other', async () => {
  await page.go(pathToFileURL(reportOfSeven).href)
  await next('seven')
  const boxes = await page.run(`[...document.querySelectorAll('.node .answer')]
    .map(line => ({ node: line.parentElement.id, ...line.getBoundingClientRect().toJSON() }))`)
  assert.ok(boxes.length >= 7)
  const meet = (a, b) => a.node !== b.node && a.left < b.right && b.left < a.right && Math.abs(a.top - b.top) < a.height * 0.7
  assert.deepEqual(boxes.filter(a => boxes.some(b => meet(a, b))).map(box => box.node), [])
}, page)

await browser.close()
assert.deepEqual(browser.said, [])
