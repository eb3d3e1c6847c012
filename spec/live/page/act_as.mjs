// The forms of dev's page act as the operator, a guest, ann and bob.
//
//   node spec/live/page/act_as.mjs ADDRESS_OF_THE_PAGE ADDRESS_OF_NODE_1 [FOLDER FOR PICTURES]
import assert from 'node:assert/strict'
import { get } from 'node:http'
import { openBrowser } from './browser.mjs'
import { pick } from './dev_page.mjs'

const [address, node, folder] = process.argv.slice(2)
const browser = await openBrowser(folder), page = await browser.open('about:blank'), { run, until, send } = page

const find = selector => `document.querySelector('iframe').contentDocument.querySelector(${JSON.stringify(selector)})`
const inForm = (name, selector) => find(`[aria-label="club.${name}"] ${selector}`)
const answers = (name, pattern) => until(`${pattern}.test(${inForm(name, 'output')}.textContent)`)
const isChosen = name => until(`${find('#act-as [aria-pressed=true]')}?.textContent.startsWith('${name}')`)
const step = (what, work) => browser.step(`act as ${what}`, work, page)
const statusOf = (url, headers) => new Promise(resolve => get(url, { headers }, answer => resolve(answer.resume().statusCode)))

async function actAs(name) {
  await run(`[...${find('#act-as')}.children].find(one => one.textContent.startsWith('${name}')).click()`)
  await isChosen(name)
}

async function write(name, text) {
  await actAs(name)
  await answers('mine', new RegExp(`as ${name}"nothing"`))
  await run(`${inForm('write', 'input')}.value = '${text}'; ${inForm('write', 'button')}.click()`)
  await answers('mine', new RegExp(`as ${name}"${text}"`))
}

await step('each user, whom live queries follow', async () => {
  await send('Emulation.setDeviceMetricsOverride', { width: 1280, height: 720, deviceScaleFactor: 1, mobile: false })
  await page.go(address)
  await isChosen('ann')
  await actAs('operator')
  await until(inForm('mine', 'button'))
  for (const name of ['mine', 'member']) await run(`${inForm(name, '[aria-pressed]')}.click()`)
  await answers('member', /as operator"nobody"/)
  await write('ann', 'apples')
  await write('guest', 'grapes')
  await answers('member', /as guestDENIED/)
  await write('bob', 'berries')
  await answers('member', /"dev\|bob"/)
  await until(`['apples', 'grapes', 'berries'].every(text => ${find('#data-rows')}.textContent.includes(text))`)
})

await step('a user with a role, and another by an access key', async () => {
  await run(`${inForm('audit', 'button')}.click()`)
  await answers('audit', /as bob"staff"/)
  await pick(page, 'club.write')
  await run(`${inForm('write', 'input')}.focus()`)
  await send('Input.dispatchKeyEvent', { type: 'keyDown', key: '3', code: 'Digit3', text: '3', unmodifiedText: '3', modifiers: 1 })
  await answers('mine', /as ann"apples"/)
  assert.ok(await run(`${inForm('write', 'input')}.matches(':focus')`))
  await run(`${inForm('audit', 'button')}.click()`)
  await answers('audit', /as annDENIED/)
  await run(`${inForm('reset', 'button')}.click()`)
  await answers('reset', /DENIED.*only the operator may call it/)
})

await step('nobody for other origins, host names and nodes', async () => {
  const url = `${address}users.json`
  assert.equal(await statusOf(url, {}), 200)
  for (const headers of [{ Host: 'other.example' }, { Origin: `http://${node}` }, { 'Sec-Fetch-Site': 'same-site' }])
    assert.equal(await statusOf(url, headers), 403)
  assert.equal(await statusOf(`http://${node}/users.json`, {}), 404)
  const own = await browser.open(`http://${node}/`)
  await own.until(`document.querySelector('[aria-label="club.mine"]')`)
  assert.ok(await own.run(`!document.querySelector('#act-as').checkVisibility()`))
  await own.send('Page.close')
})

await step('the same guest after a reload, and at another node', async () => {
  await actAs('guest')
  await page.go('about:blank')
  await page.go(address)
  await isChosen('guest')
  await until(inForm('mine', 'button'))
  await run(`${inForm('mine', '[aria-pressed]')}.click()`)
  await answers('mine', /as guest"grapes"/)
  assert.ok((await fetch(`${address}control`, { method: 'POST', body: '{"do":"kill","node":1}' })).ok)
  await until(`document.querySelector('iframe').dataset.node !== '${node}'`)
  await run(`${inForm('write', 'input')}.value = 'guavas'; ${inForm('write', 'button')}.click()`)
  await answers('mine', /as guest"guavas"/)
})

await browser.close()
