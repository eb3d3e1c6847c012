// dev's page at work on trains.lua: a call after the leader's death. `make screenshot` takes the README's picture here.
//
//   node spec/live/page/screenshot.mjs ADDRESS_OF_THE_PAGE [FOLDER FOR PICTURES]
import assert from 'node:assert/strict'
import { openBrowser } from './browser.mjs'
import { all, call, find, FRAME, says } from './dev_page.mjs'

const [address, folder] = process.argv.slice(2)
const browser = await openBrowser(folder), page = await browser.open('about:blank'), { run, until } = page

async function book(train, seats, left) {
  await call(page, 'trains.book', train, String(seats))
  await says(page, '#log', new RegExp(`sold ${seats} seats to \\w+, ${left} left`))
  await says(page, '#data-rows', new RegExp(`${train}(\\s+\\S+){4}\\s+${left}\\s`))
}

await browser.step('dev at work', async () => {
  await page.send('Emulation.setDeviceMetricsOverride', { width: 1280, height: 720, deviceScaleFactor: 1.5, mobile: false })
  await page.go(address)
  await says(page, '#act-as [aria-pressed=true]', /ann/)
  await book('TGV 9713', 3, 68)
  await book('EC 171', 4, 4)

  const leader = await until('document.querySelector("#strip .leader")?.id')
  await run(`document.querySelector('#${leader} button').click()`)
  await until(`Boolean(document.querySelector('#${leader}.down') && document.querySelector('#strip .leader'))`)
  await until(`${FRAME}.getAnimations().length === 0`) // so that only the last change is highlighted
  await book('NJ 233', 2, 15)
  await says(page, '.picked output', /"total": 219.8/)

  assert.equal(await run(`${all('#data-rows tr')}.length`), 10)
  for (const selector of ['#data-table', '#services', '#log ol'])
    assert.ok(await run(`(box => box.scrollHeight <= box.clientHeight && box.scrollWidth <= box.clientWidth)(${find(selector)})`), selector)
}, page)

await browser.close()
