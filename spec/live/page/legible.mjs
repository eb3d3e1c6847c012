// Visits each prompt of recorded talks, and measures whether the back of the room can read it.
//
//   node spec/live/page/legible.mjs FOLDER_FOR_PICTURES|- REPORT...
import assert from 'node:assert/strict'
import { basename } from 'node:path'
import { pathToFileURL } from 'node:url'
import { openBrowser } from './browser.mjs'
import { settle } from './screen.mjs'

const [folder, ...reports] = process.argv.slice(2)
const STEP_MS_MAX = 20000
const browser = await openBrowser(), page = await browser.open('about:blank')

// Runs in the page. Returns what is wrong with the texts on the screen, and these texts.
function measure(focus) {
  const { document, getComputedStyle, innerHeight, innerWidth, NodeFilter, SVGElement } = globalThis
  const PARTS = { nodes: '#picture', logs: '#logs', replicas: '.replicas', code: '#display', messages: 'section:has(#pending)',
    calls: 'section:has(#calls)', events: 'section:has(#changes)', timeline: '#history' }
  const VALUES = '.args, td.answer, th.answer, #calls em, #calls span' // these may end in an ellipsis
  const zoom = innerHeight / 720, problems = [], texts = []
  const cut = (a, b) => ({ left: Math.max(a.left, b.left), right: Math.min(a.right, b.right), top: Math.max(a.top, b.top),
    bottom: Math.min(a.bottom, b.bottom) })
  const exists = box => box.right - box.left > zoom && box.bottom - box.top > zoom

  function visiblePart(element, box) {
    let visible = cut(box, { left: 0, top: 0, right: innerWidth, bottom: innerHeight })
    for (let outer = element; outer; outer = outer.parentElement)
      if (getComputedStyle(outer).overflowX !== 'visible') visible = cut(visible, outer.getBoundingClientRect())
    return visible
  }

  const walker = document.createTreeWalker(document.getElementById('screen'), NodeFilter.SHOW_TEXT)
  while (walker.nextNode()) {
    const node = walker.currentNode, element = node.parentElement, text = node.data.trim(), range = document.createRange()
    if (!text || element.closest('title, select') || !element.checkVisibility({ visibilityProperty: true })) continue
    const matrix = element instanceof SVGElement ? element.getScreenCTM() : { a: 1, b: 0 }
    const size = parseFloat(getComputedStyle(element).fontSize) * Math.hypot(matrix.a, matrix.b)
    const least = focus.some(part => element.closest(PARTS[part])) ? 20 : 14
    range.selectNodeContents(node)
    for (const line of range.getClientRects()) {
      const slack = (line.height - size) / 2 + size / 10 // a line's box is higher than its letters
      const box = { left: line.left, right: line.right, top: line.top + slack, bottom: line.bottom - slack }
      const visible = visiblePart(element, box)
      if (!exists(visible)) continue
      const space = getComputedStyle(element).whiteSpace === 'pre-wrap' ? 0.65 * size : 0 // it may hang over the end of a wrapped line
      const isWhole = ['left', 'top', 'bottom'].every(side => Math.abs(visible[side] - box[side]) <= zoom)
        && box.right - visible.right <= zoom + space
      if (size < least * zoom - 0.1) problems.push(`"${text}" has ${size.toFixed(1)} pixels`)
      if (!isWhole && !element.closest(VALUES)) problems.push(`"${text}" is cut off`)
      const other = texts.find(one => one.node !== node && exists(cut(one.visible, visible)))
      if (other) problems.push(`"${text}" overlaps "${other.text}"`)
      texts.push({ node, element, text, visible })
    }
  }
  const labels = texts.filter(({ element }) => element.closest('#picture') && !element.closest('.message'))
  for (const shape of document.querySelectorAll('.message :is(rect, circle, path)')) {
    const label = labels.find(({ visible }) => exists(cut(visible, shape.getBoundingClientRect())))
    if (label && shape.checkVisibility({ visibilityProperty: true })) problems.push(`a message covers "${label.text}"`)
  }
  for (const part of focus) if (!texts.some(({ element }) => element.closest(PARTS[part]))) problems.push(`the part ${part} is not visible`)
  const mustBeRead = [...document.querySelectorAll('#caption, #headline, #notes li:last-child, .node .role, [data-focus] #display pre > *')]
  for (const element of mustBeRead.filter(one => one.textContent.trim() && (one.closest('#picture') ?? one).checkVisibility()))
    if (!texts.some(one => element.contains(one.element))) problems.push(`"${element.textContent}" is out of sight`)
  return { problems, cells: [...document.querySelectorAll('#nodes .entry')].map(cell => cell.textContent) }
}

async function look(what, height, focus) {
  await page.send('Emulation.setDeviceMetricsOverride', { width: height * 16 / 9, height, deviceScaleFactor: 1, mobile: false })
  await settle(page)
  const seen = await page.run(`(${measure})(${JSON.stringify(focus)})`)
  if (folder !== '-' && height === 720) await page.shoot(`${folder}/${what.replaceAll(' ', '-')}.png`)
  for (const problem of new Set(seen.problems)) fail(`${what}, ${height}p: ${problem}`)
  return seen
}

function fail(text) {
  console.log(text)
  process.exitCode = 1
}

// Returns the steps that stand at each prompt and at the end, and checks how long each step plays.
function stepsAtStops(name, lines) {
  const steps = []
  let step, speed = 1, played = 0
  for (const [i, line] of lines.entries()) {
    played += (line.at - (lines[i - 1] ?? line).at) / speed
    const endsScene = line.what === 'step' || line.kind === 'prompt' || i === lines.length - 1
    if (endsScene && played > STEP_MS_MAX) fail(`${name}: "${step?.text}" plays for ${Math.round(played / 1000)} s`)
    if (endsScene) played = 0
    if (line.what === 'step') step = line
    if (line.what === 'step' || line.kind === 'step_end') speed = line.what === 'step' ? line.speed ?? 1 : 1
    if (line.kind === 'prompt') steps.push(step)
  }
  return [...steps, step]
}

await page.send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-reduced-motion', value: 'reduce' }] })
for (const report of reports) {
  const name = basename(report, '.html')
  await page.go(pathToFileURL(report).href)
  const lines = await page.run(`document.getElementById('recording').textContent.trim().split('\\n').map(line => JSON.parse(line))
    .map(({ at, kind, what, text, focus, speed }) => ({ at, kind, what, text, focus, speed }))`)
  const startsAtPrompt = await page.run(`document.getElementById('headline').className === 'prompt'`)
  for (const [i, step] of stepsAtStops(name, lines).entries()) {
    if (i > 0 || !startsAtPrompt) await page.press('ArrowRight')
    if (!step?.focus) fail(`${name} ${i + 1}: the step has no focus`)
    const small = await look(`${name} ${i + 1}`, 720, step?.focus ?? []), large = await look(`${name} ${i + 1}`, 1080, step?.focus ?? [])
    if (String(small.cells) !== String(large.cells)) fail(`${name} ${i + 1}: a larger screen has other cells`)
    await page.press('a')
    await look(`${name} ${i + 1} all`, 720, [])
    assert.ok(await page.run(`document.getElementById('changes').checkVisibility()`), 'the key A does not bring all parts back')
    await page.press('a')
  }
  console.log(`visited ${name}`)
}
await browser.close()
assert.deepEqual(browser.said, [])
