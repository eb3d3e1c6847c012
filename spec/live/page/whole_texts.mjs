// Visits each prompt of a talk's show and of its report, at 1280x720. No client's name, result or pinned value may be cut.
//
//   node spec/live/page/whole_texts.mjs ADDRESS_OF_THE_SHOW REPORT [FOLDER_FOR_PICTURES]
import assert from 'node:assert/strict'
import { basename } from 'node:path'
import { pathToFileURL } from 'node:url'
import { openBrowser } from './browser.mjs'
import { settle } from './screen.mjs'

const [address, report, folder] = process.argv.slice(2)
const browser = await openBrowser(), page = await browser.open('about:blank')
const STATUS = `document.querySelector('#status, #headline')`
const ALWAYS = '.caller :is(.who, .result, .long), .node .answer, .pin, #nodes td.answer'

// Runs in the page. The picture shortens its texts itself, and the style sheet shortens those of the tables and lists.
function findCutTexts(selector) {
  const isCut = one => one.closest('svg') ? /.…/.test(one.textContent) : one.scrollWidth > one.clientWidth
  return [...globalThis.document.querySelectorAll(selector)].filter(one => one.checkVisibility() && isCut(one)).map(one => one.textContent)
}

// Looks at the step's focus, and at all parts.
async function look(stop, selector) {
  for (const parts of ['focus', 'all']) {
    const what = `whole-${basename(report, '.html')}-${stop}-${parts}`
    await settle(page)
    assert.ok(await page.run(`document.querySelectorAll('.node').length`), `${what} has no picture`)
    for (const text of await page.run(`(${findCutTexts})(${JSON.stringify(selector)})`)) {
      console.log(`${what}: "${text}" is cut`)
      process.exitCode = 1
    }
    if (folder) await page.shoot(`${folder}/${what}.png`)
    await page.press('a')
  }
}

await page.send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-reduced-motion', value: 'reduce' }] })
await page.resize(1280, 720)

await page.go(address)
for (let stop = 1, prompt = ''; stop === 1 || !await page.run(`${STATUS}.matches('.good')`); stop++) {
  if (stop > 1) await page.press('ArrowRight')
  prompt = await page.until(`${STATUS}.matches('.prompt, .good') && ${STATUS}.textContent !== ${JSON.stringify(prompt)}
    && ${STATUS}.textContent`)
  await look(`show-${stop}`, ALWAYS) // on real processes, chance decides which calls are listed
}

await page.go(pathToFileURL(report).href)
for (let stop = 1; !await page.run(`document.getElementById('continue').disabled`); stop++) {
  if (stop > 1 || !await page.run(`${STATUS}.matches('.prompt')`)) await page.press('ArrowRight')
  await look(`report-${stop}`, `${ALWAYS}, #calls em`)
}

await browser.close()
assert.deepEqual(browser.said, [])
