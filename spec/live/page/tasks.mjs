// The tasks and flows of a restored cluster.
import assert from 'node:assert/strict'
import { openBrowser } from './browser.mjs'

const [port, reader, operator, folder] = process.argv.slice(2)
const browser = await openBrowser(folder)
const page = await browser.open(`http://127.0.0.1:${port}/`)
await page.send('Emulation.setDeviceMetricsOverride', { width: 1400, height: 1000, deviceScaleFactor: 1, mobile: false })

const shows = pattern => page.until(`${pattern}.test(document.getElementById("tasks-section")?.innerText.replace(/\\s+/g, " "))`)
const click = label => page.until(`(button => button && !button.click())([...document.querySelectorAll("#tasks-section button")]
  .find(one => !one.disabled && (one.ariaLabel ?? one.textContent).startsWith(${JSON.stringify(label)})))`)

async function call(name, ...args) {
  const response = await fetch(`http://127.0.0.1:${port}/v1/shop/${name}`,
    { method: 'POST', body: JSON.stringify(args), headers: { 'Content-Type': 'application/json' } })
  assert.ok(response.ok)
  return response.json()
}

const work = (action, ...args) => call(`charge.${action}`, ...args)

await browser.step('a reader sees the counts, the hold, and which role it lacks', async () => {
  await page.run(`sessionStorage.setItem('tidelock_operator /', '{"token":"${reader}"}'); location.reload()`)
  await shows(/Held after a restore.*all tasks 12 .*open flows 1 failed flows 1 .*need the role deploy/)
  assert.doesNotMatch(await page.run('document.body.textContent'), /example.com|shop._tasks/)
})

await browser.step('an operator pages through held tasks, whose inputs stay text', async () => {
  await click('Use another token')
  await page.type(operator)
  await page.press('Enter')
  await shows(/Release.* charge ready .*"cents":995.*<img src=x>7@.*Page 1/)
  await click('Next')
  await shows(/<img src=x>9@.*Page 2/)
  assert.equal(await page.run('document.querySelector("#tasks-section img")'), null)
}, page)

await browser.step('names and states stay whole on a phone', async () => {
  await page.send('Emulation.setDeviceMetricsOverride', { width: 390, height: 844, deviceScaleFactor: 1, mobile: false })
  assert.deepEqual(await page.run(`[...new Set([...document.querySelectorAll('#tasks-rows :is(td:nth-child(2), b)')].map(cell => {
    const range = document.createRange()
    range.selectNodeContents(cell)
    return range.getClientRects().length
  }))]`), [1])
  await page.run('document.getElementById("tasks-rows").scrollIntoView()')
}, page)
await page.send('Emulation.setDeviceMetricsOverride', { width: 1400, height: 1000, deviceScaleFactor: 1, mobile: false })

let failed, running

await browser.step('after the release, it shows running and failed tasks', async () => {
  await page.run('window.confirm = () => true')
  await click('Release')
  await shows(/^(?!.*Held)/)
  const answer = await work('take', 'lease', 2);
  [failed, running] = answer.tasks
  await work('report', [{ ...failed, input: undefined, error: { code: 'DECLINED', message: 'the card has expired' } }])
  await click('Previous')
  await shows(/running tasks 1 .*failed tasks 1 .*charge failed .*DECLINED: "the card has expired".*charge running/)
}, page)

await browser.step('it retries and cancels tasks, but only after a confirmation', async () => {
  await page.run('window.confirm = () => false')
  await click(`Cancel task ${failed.id}`)
  await page.run('window.confirm = () => true')
  await click(`Retry task ${failed.id}`)
  await shows(/ready tasks 11 .*failed tasks 0 /)
  await click(`Cancel task ${running.id}`)
  await click('failed tasks')
  await shows(/running tasks 0 .*Actions \d+ charge failed .*CANCELLED(?!.*ready)/)
}, page)

await browser.step('it keeps the unknown outcome of a discarded task, and then its late result', async () => {
  await click(`Cancel task ${running.id}`)
  await click('unknown outcomes')
  await shows(/all tasks 11 .*unknown outcomes 1 .*charge unknown /)
  await work('report', [{ ...running, input: undefined, result: 'receipt 7' }])
  await click('late results')
  await shows(/late results 1 unknown outcomes 0 .*charge late .*"receipt 7".*Discard/)
}, page)

await browser.step('it lists open and failed flows', async () => {
  await click('open flows')
  await shows(/"order-7" checkout open .*awaits \["paid"\]/)
  await click('failed flows')
  await shows(/"8" checkout failed .*there is no <b>item/)
}, page)

await browser.step('it cancels a flow whose id looks like the id of a task', async () => {
  await click('Cancel flow "8"')
  await shows(/all tasks 12 .*failed flows 0 .*No flows to show/)
})

await browser.step('it opens a history, which stays open while a sleep and a timeout are ended', async () => {
  await call('try')
  await click('open flows')
  await shows(/"ann" trial open .*version 1.*End sleep/)
  await page.run('document.querySelector("#tasks-rows summary").click()')
  await shows(/input {"plan":"gold"}.*step <i>greet<.i> ?result "<img src=x>".*sleep.*End sleep/)
  assert.equal(await page.run('document.querySelector("#tasks-section :is(img, i)")'), null)
  await click('End sleep of flow "ann"')
  await shows(/greet.*sleep.*wait paid.*End timeout.*"order-7"(?!.*End)/)
  await page.run('document.getElementById("tasks-section").scrollIntoView()')
}, page)

await browser.step('it shows the history of a flow that has ended with an error', async () => {
  await click('End timeout of flow "ann"')
  await click('ended with an error')
  await shows(/"ann" trial ended .*input {"plan":"gold"}.*step book ?CLOSED: "the books are closed".*Reopen/)
}, page)

await browser.step('it reopens that flow, and warns of a second compensation', async () => {
  await click('Reopen flow "ann"')
  await shows(/failed flows 1 .*among the failed flows.*may repeat a compensation/)
}, page)

await browser.step('it warns again before it cancels that flow, whose history is then gone', async () => {
  await call('tell')
  await click('failed flows')
  await page.run('window.confirm = question => Boolean(window.asked = question)')
  await click('Cancel flow "ann"')
  assert.match(await page.run('window.asked'), /may repeat a compensation/)
  await click('unhandled signals')
  await shows(/"ann" trial ended .*input and history are gone(?!.*Reopen)/)
  assert.deepEqual(browser.said, [])
})

await browser.close()
