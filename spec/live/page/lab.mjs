// The lab as a newcomer meets it, by mouse and keys: in_browser.lua starts a node and a `tidelock lab` for it.
//
//   node spec/live/page/lab.mjs PORT_OF_THE_NODE PORT_OF_THE_LAB [FOLDER FOR PICTURES]
import assert from 'node:assert/strict'
import { openBrowser } from './browser.mjs'

const [nodePort, labPort, folder] = process.argv.slice(2)
const browser = await openBrowser(folder)
const page = await browser.open(`http://127.0.0.1:${nodePort}/`)
const { run, until, send, press } = page
const step = (what, work) => browser.step(`lab ${what}`, async () => {
  await work()
  if (folder) await run('Promise.allSettled(document.getAnimations().filter(one => one instanceof CSSTransition).map(one => one.finished))')
}, page)

const resize = (width, height) => send('Emulation.setDeviceMetricsOverride', { width, height, deviceScaleFactor: 1, mobile: false })
const prefer = features => send('Emulation.setEmulatedMedia', { features: Object.entries(features).map(([name, value]) => ({ name, value })) })
const find = selector => `document.querySelector(${JSON.stringify(selector)})`
const text = selector => run(`${find(selector)}.textContent`)
const count = selector => run(`document.querySelectorAll(${JSON.stringify(selector)}).length`)
const settled = () => until(`${find('#play')}.ariaBusy === 'false'`)
const titled = title => until(`${find('#title')}?.textContent === ${JSON.stringify(title)}`)

// Returns a node's log as it is shown: terms, and "!" behind the committed ones.
const logOf = id => run(`[...document.querySelectorAll('#log-${id} .entry')]
  .map(one => one.firstChild.textContent + (one.classList.contains('committed') ? '!' : '')).join(' ')`)

// Clicks the middle of an element with the mouse: so nothing may lie above it.
async function click(selector) {
  await run(`${find(selector)}.scrollIntoView({ block: 'nearest' })
    new Promise(drawn => requestAnimationFrame(() => requestAnimationFrame(drawn)))`)
  const box = await run(`${find(selector)}.getBoundingClientRect().toJSON()`), x = box.x + box.width / 2, y = box.y + box.height / 2
  for (const type of ['mouseMoved', 'mousePressed', 'mouseReleased'])
    await send('Input.dispatchMouseEvent', { type, x, y, button: type === 'mouseMoved' ? 'none' : 'left', clickCount: 1 })
}

async function tell(id, action) {
  await click(`#node-${id} .body`)
  await click(`#chosen [name=${action}]`)
  await settled()
}

async function next(times = 1) {
  for (let i = 0; i < times; i++) {
    await click('#next')
    await settled()
  }
}

await resize(1280, 800)
await prefer({ 'prefers-color-scheme': 'light' })

await step('01 begins with the tour', async () => {
  await until(`${find('.offer')} && !${find('#lab')}.hidden`) // then the links of the header stay where they are
  await click('a[href="page/lab.html"]')
  await titled('How a write is committed')
  assert.equal(await run(`${find('#picture .hinted')}.id`), 'node-1')
})

await step('02 opens a message of an election', async () => {
  await tell(1, 'timeOut')
  await until('!document.getAnimations().some(one => one instanceof CSSTransition)')
  await click('.message circle')
  assert.equal(await text('#chosen p'), '“Vote for me in term 2. My log ends with entry 1 of term 1.”')
  assert.equal(await text('#place'), 'step 2 of 6')
})

await step('03 cuts a link and commits a write', async () => {
  await next()
  await click('#link-1-5 .wire')
  await tell(1, 'propose')
  assert.equal(await logOf(1), '1! 2! 2')
  await next()
  assert.deepEqual([await logOf(4), await logOf(5)], ['1! 2! 2!', '1! 2!'])
})

await step('04 has an old entry on a majority', async () => {
  await click('#next')
  await titled('A majority is not enough')
  await tell(1, 'stop')
  await next()
  await tell(5, 'stop')
  await tell(1, 'start')
  await next()
  assert.deepEqual([await logOf(1), await logOf(2), await logOf(3)], ['1! 2 4', '1! 2', '1! 2'])
  assert.equal(await text('.copies td:nth-of-type(2).majority'), '3/5')
})

await step('05 overwrites it', async () => {
  await tell(1, 'stop')
  await next(2)
  assert.equal(await logOf(2), '1! 3! 5!')
  assert.deepEqual([await count('#logs .was'), await text('#broken')], [2, ''])
})

await step('06 commits it with the rule off', async () => {
  await click('#next')
  await titled('With the rule switched off')
  await next()
  assert.equal(await logOf(1), '1! 2! 4')
})

await step('07 shows the broken promise', async () => {
  await next(3)
  assert.match(await text('#broken'), /a new leader lacks a committed entry/)
  assert.equal(await count('#log-2 .wrong'), 1)
})

await step('08 refuses the rival after an entry of the own term', async () => {
  await click('#next')
  await titled("An entry of the leader's own term")
  await next(4)
  assert.match(await text('#story'), /Node 2 receives RequestVote from 5 term 5: the candidate's log is behind/)
  assert.equal(await text('#broken'), '')
})

await step('09 keeps the write', async () => {
  await next()
  assert.equal(await logOf(5), '1! 2! 4! 6!')
})

await step('10 leaves the lesson by hand and returns', async () => {
  await click('#back')
  const before = await text('#logs')
  await tell(3, 'timeOut')
  assert.match(await text('#text'), /^You have left the lesson/)
  await click('#event')
  await click('#return')
  assert.deepEqual([await text('#logs'), await text('#place')], [before, 'step 5 of 6'])
})

await step('11 runs free in the dark', async () => {
  await prefer({ 'prefers-color-scheme': 'dark' })
  await click('a[href="#free"]')
  await titled('Free play')
  await run(`${find('#speed')}.value = '5'`)
  await click('#go')
  const leader = await until(`${find('.node.leader')}?.id.slice(5)`)
  for (let id = 1; id <= 5; id++) if (id !== Number(leader)) await click(`#link-${Math.min(id, leader)}-${Math.max(id, leader)} .wire`)
  await until(`${find(`.node.leader:not(#node-${leader})`)} && ${find('.message:not(.gone)')}`)
  await press('p')
  assert.equal(await text('#go'), 'Run clocks')
  assert.equal(await count('.link.cut'), 4)
})

await step('12 works by keys', async () => {
  await prefer({ 'prefers-color-scheme': 'light', 'prefers-reduced-motion': 'reduce' })
  await run('location.hash = "free/7/3"')
  await until('document.querySelectorAll(".node").length === 3')
  await run(`${find('#node-1')}.focus()`)
  for (const key of ['Tab', 'Enter', 'Tab', 'Enter']) await press(key) // node 2, and its second button
  assert.equal(await text('#node-2 .role'), 'pre-candidate')
  await run(`${find('.message')}.focus()`)
  for (const key of ['Enter', 'Tab', 'Enter']) await press(key) // Drop
  assert.equal(await count('.message:not(.gone)'), 1)
  for (let i = 0; i < 6; i++) await press('ArrowRight')
  assert.equal(await text('#node-2 .role'), '★ leader')
  for (let i = 0; i < 16; i++) await press('ArrowLeft')
  assert.deepEqual([await text('#place'), await text('#node-2 .role')], ['move 0', 'follower'])
})

await step('13 finds lessons', async () => {
  await click('a[href="#lessons"]')
  await until(`${find('#search')}.offsetParent !== null`)
  await click('#search')
  await page.type('figure')
  assert.ok(await count('#list li') < 10)
})

await step('14 plays a lesson', async () => {
  await click('#list a[href="#026_figure_8"]')
  await titled('figure 8')
  await click('a[href="#lessons"]') // and once more, with a click while it loads
  await until(`${find('#search')}.offsetParent !== null`)
  await run(`new Promise(resolve => {
    addEventListener('hashchange', () => resolve(${find('#node-1')}.dispatchEvent(new Event('click'))), { once: true })
    location.hash = '026_figure_8'
  })`)
  await until(`${find('#next')}.offsetParent !== null`)
  assert.equal(await count('#source .now') > 0, true)
  await next()
  assert.equal(await count('#source .now') > 0, true)
})

await step('15 fits a narrow screen', async () => {
  await resize(390, 844)
  await run('location.hash = "tour_2_overwritten"')
  await titled('A majority is not enough')
  await next(5)
  assert.ok(await run('document.documentElement.scrollWidth <= innerWidth'))
})

await step('16 shows every lesson to its end', async () => {
  await resize(1280, 800)
  for (const name of await run('fetch("/page/lessons.json").then(answer => answer.json()).then(list => list.slice(4).map(one => one.name))')) {
    await run(`new Promise(resolve => { new MutationObserver(resolve).observe(${find('#title')}, { childList: true }); location.hash = "${name}" })
      .then(() => { const slider = ${find('#slider')}; slider.value = slider.max; slider.dispatchEvent(new Event('input')) })`)
    assert.equal(await text('#broken'), '', name)
  }
  await run('location.hash = "046_flood"')
  await titled('flood')
  await next(6)
})

await step('17 plays a file of the user without a cluster', async () => {
  await page.go(`http://127.0.0.1:${labPort}/page/lab.html#own-1`)
  await titled('mine')
  assert.equal(await text('#text'), '<b>Mine</b>')
  await next()
  assert.match(await text('#text .bad'), /mine.txt:3: node 1 is a pre-candidate/)
  assert.equal(await count('#text b, #source b, #cluster-link:not([hidden])'), 0)
})

await step('18 writes nothing on the console', () => assert.deepEqual(browser.said, []))
await browser.close()
