// Visits each prompt of recorded talks in Chromium and in Firefox. Both must show the same texts, and so must a tall and a wide font.
//
//   node spec/live/page/same_texts.mjs FOLDER_FOR_PICTURES|- REPORT...
import assert from 'node:assert/strict'
import { basename } from 'node:path'
import { pathToFileURL } from 'node:url'
import { openBrowser } from './browser.mjs'
import { openFirefox } from './firefox.mjs'
import { settle, visibleTexts } from './screen.mjs'

const [folder, ...reports] = process.argv.slice(2)
const chromium = await openBrowser(), firefox = await openFirefox()
const pages = { chromium: await chromium.open('about:blank'), firefox: firefox.page }

// The browsers can choose different system fonts, so all three are made from one. Noto Sans has an ascent and a descent of 136% together.
const FONTS = { usual: {}, tall: { ascentOverride: '120%', descentOverride: '40%' }, wide: { sizeAdjust: '115%' } }
const ESSENTIAL = '#picture :is(.id, .role, .answer, .caller :is(.who, .what, .result, .long))'

// Runs in the page.
async function useFont(descriptors) {
  const { document, FontFace } = globalThis
  for (const [name, weight] of [['DejaVu Sans', '400'], ['DejaVu Sans Bold', '700']])
    document.fonts.add(await new FontFace('Tried', `local("${name}")`, { ...descriptors, weight }).load())
  document.documentElement.style.fontFamily = 'Tried'
}

// Runs in the page. Returns the texts of cards that cross the card's edge, and the pinned values that touch each other.
function findOverflows() {
  const { document } = globalThis
  const boxOf = element => element.getBoundingClientRect(), SLACK = 4 // Firefox adds a margin to the box of a text
  const outside = [...document.querySelectorAll('.caller text')].filter(text =>
    boxOf(text).right > boxOf(text.parentElement.querySelector('rect')).right + SLACK)
  const answers = [...document.querySelectorAll('.node .answer')].filter(text => text.textContent)
  const touch = (a, b) => Math.abs(a.top - b.top) < SLACK && a.left < b.left && b.left < a.right - SLACK
  return [...outside, ...answers.filter(a => answers.some(b => touch(boxOf(a), boxOf(b))))].map(text => text.textContent)
}

function fail(text) {
  console.log(text)
  process.exitCode = 1
}

function compare(what, wanted, found) {
  const without = (texts, others) => others.reduce((rest, text) => rest.filter((_, i) => i !== rest.indexOf(text)), texts)
  const lacking = without(wanted, found), extra = without(found, wanted)
  if (lacking.length + extra.length > 0) fail(`${what} lacks ${JSON.stringify(lacking)}, and adds ${JSON.stringify(extra)}`)
}

// Returns the texts at each prompt, and at the end.
async function visit(report, browser, font) {
  const page = pages[browser], stops = []
  await page.go('about:blank')
  await page.go(pathToFileURL(report).href)
  await page.run(`(${useFont})(${JSON.stringify(FONTS[font])})`)
  await page.press('a') // draws the page again
  await page.press('a')
  do {
    if (stops.length > 0 || !await page.run(`document.getElementById('headline').className === 'prompt'`)) await page.press('ArrowRight')
    await settle(page)
    const what = `${basename(report, '.html')}-${stops.length + 1}-${browser}-${font}`
    const size = await page.run(`document.getElementById('picture').offsetWidth + 'x' + document.getElementById('picture').offsetHeight`)
    const [screen, picture, essential] = await Promise.all(['#screen', '#picture', ESSENTIAL].map(part => visibleTexts(page, part)))
    stops.push({ what, size, screen, picture, essential })
    if (folder !== '-') await page.shoot(`${folder}/${what}.png`)
    for (const text of await page.run(`(${findOverflows})()`)) fail(`${what}: "${text}" is wider than its room`)
  } while (!await page.run(`document.getElementById('continue').disabled`))
  return stops
}

await pages.chromium.send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-reduced-motion', value: 'reduce' }] })
for (const page of Object.values(pages)) await page.resize(1280, 720)
for (const [place, report] of reports.entries()) {
  const inBoth = fonts => Promise.all(Object.keys(pages).map((browser, i) => visit(report, browser, fonts[i])))
  const [wanted, inFirefox] = await inBoth(['usual', 'usual'])
  wanted.forEach((stop, i) => compare(inFirefox[i].what, stop.screen, inFirefox[i].screen))
  // To save time, the browsers take turns with the other fonts.
  for (const stops of await inBoth(place % 2 ? ['tall', 'wide'] : ['wide', 'tall'])) {
    for (const [i, stop] of stops.entries()) {
      const part = stop.size === wanted[i].size ? 'picture' : 'essential' // a caption that wraps leaves less room for minor labels
      compare(stop.what, wanted[i][part], stop[part])
    }
  }
  console.log(`compared ${wanted.flatMap(stop => stop.picture).length} texts in the picture of ${basename(report, '.html')}`)
}
await Promise.all([chromium.close(), firefox.close()])
assert.deepEqual([...chromium.said, ...firefox.said], [])
