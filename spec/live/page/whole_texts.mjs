// Visits each prompt of talks at 1280x720. No client's name, result or pinned value may end in an ellipsis.
//
//   node spec/live/page/whole_texts.mjs FOLDER_FOR_PICTURES|- (REPORT | ADDRESS_OF_A_SHOW)...
import assert from 'node:assert/strict'
import { basename } from 'node:path'
import { pathToFileURL } from 'node:url'
import { openBrowser } from './browser.mjs'
import { settle } from './screen.mjs'

const [folder, ...talks] = process.argv.slice(2)
const browser = await openBrowser(), page = await browser.open('about:blank')
const STATUS = `document.querySelector('#status, #headline')`

// Runs in the page. The picture shortens its texts itself, and the style sheet shortens those of the tables and lists.
function findTexts() {
  const { document } = globalThis
  const found = document.querySelectorAll('.caller :is(.who, .result, .long), .node .answer, .pin, #nodes td.answer, #calls em')
  return [...found].filter(one => one.checkVisibility() && one.textContent).map(one => ({ text: one.textContent,
    isCut: one.closest('svg') ? /.…/.test(one.textContent) : one.scrollWidth > one.clientWidth }))
}

async function look(what) {
  await settle(page)
  const texts = await page.run(`(${findTexts})()`)
  if (folder !== '-') await page.shoot(`${folder}/whole-${what}.png`)
  for (const { text } of texts.filter(one => one.isCut)) {
    console.log(`${what}: "${text}" is cut`)
    process.exitCode = 1
  }
  return texts.length
}

await page.send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-reduced-motion', value: 'reduce' }] })
await page.resize(1280, 720)
for (const talk of talks) {
  const isShow = talk.startsWith('http:'), name = isShow ? 'show' : basename(talk, '.html')
  let stops = 0, texts = 0, prompt = ''
  await page.go(isShow ? talk : pathToFileURL(talk).href)
  do {
    if (stops > 0 || !isShow && !await page.run(`${STATUS}.matches('.prompt')`)) await page.press('ArrowRight')
    if (isShow) prompt = await page.until(`${STATUS}.matches('.prompt, .good') && ${STATUS}.textContent !== ${JSON.stringify(prompt)}
      && ${STATUS}.textContent`)
    texts += await look(`${name}-${++stops}`)
    await page.press('a')
    texts += await look(`${name}-${stops}-all`)
    await page.press('a')
  } while (!await page.run(`document.getElementById('continue').disabled`))
  console.log(`read ${texts} texts of ${name}`)
}
await browser.close()
assert.deepEqual(browser.said, [])
