// The page of `tidelock dev examples/kv.lua`: its two views, while nodes are cut off and killed.
//
//   node spec/live/page/dev.mjs ADDRESS_OF_THE_PAGE BINARY ADDRESSES_OF_THE_NODES [FOLDER FOR PICTURES]
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { openBrowser } from './browser.mjs'

const [address, binary, nodes, folder] = process.argv.slice(2)
const browser = await openBrowser(folder), page = await browser.open('about:blank'), { run, until, send } = page

const find = selector => `document.querySelector(${JSON.stringify(selector)})`
const inFrame = selector => `${find('iframe')}.contentDocument.querySelector(${JSON.stringify(selector)})`
const says = (element, pattern) => until(`${pattern}.test(${element}?.textContent)`)
const resize = (width, height) => send('Emulation.setDeviceMetricsOverride', { width, height, deviceScaleFactor: 1, mobile: false })
const control = fields => fetch(`${address}control`, { method: 'POST', body: JSON.stringify(fields) }).then(answer => assert.ok(answer.ok))
const step = (what, work) => browser.step(`dev ${what}`, work, page)

async function set(key, value) {
  await run(`{ const form = ${inFrame('[aria-label="kv.set"]')}, [key, value] = form.querySelectorAll('input, textarea')
    key.value = '${key}'; value.value = '${value}'; form.requestSubmit() }`)
  await says(inFrame('#data-rows'), new RegExp(value))
}

const isShown = selector => `${find(selector)}?.checkVisibility({ visibilityProperty: true })`

await step('begins with the service, and changes the view by keyboard', async () => {
  await resize(1280, 720)
  await page.go(address)
  await until(`${inFrame('#log')}?.checkVisibility() && !${isShown('#picture')} && ${find('iframe')}.offsetWidth === innerWidth`)
  for (const key of ['Tab', 'Tab', 'Enter']) await page.press(key)
  await until(isShown('#picture'))
  await run('window.isOld = true')
  await send('Page.reload')
  await until(`!window.isOld && ${isShown('#picture')} && ${find('#view-cluster')}.ariaCurrent === 'page'`)
})

await step('calls the service, and shows the calls of others', async () => {
  await until(inFrame('[aria-label="kv.set"]'))
  await set('colour', 'teal')
  assert.equal(await run(`${inFrame('[href="#timers-section"]')}.checkVisibility()`), false)
  await says(find('#calls .ok'), /kv\.set.*node 1/)
  assert.throws(() => execFileSync(binary, ['query', 'kv.get', 'missing', '--to', nodes.split(',')[1]], { stdio: 'ignore' }))
  await says(find('#calls .refused'), /kv\.get.*node 2.*NOT_FOUND/)
  assert.ok(await run('document.documentElement.scrollHeight <= innerHeight'))
})

await step('keeps working without the first node', async () => {
  await control({ do: 'kill', node: 1 })
  await until(`${find('#replica')}.value === 'node 2' && ${find('.node.leader')}`)
  await page.go(address)
  await until(`${find('#replica')}?.value === 'node 2' && ${inFrame('[aria-label="kv.set"]')}`)
  await set('colour', 'amber')
})

await step('shows the old data of a node that is cut off', async () => {
  for (const b of [2, 3]) await control({ do: 'cut', a: 1, b })
  await run(`${find('[aria-label="Start node 1"]')}.focus()`)
  await page.press('Enter')
  await until(`!${find('#replica option')}.disabled`)
  await run(`${find('#replica')}.focus()`)
  await page.press('Home')
  await until(`!/amber/.test(${inFrame('#data-rows')}.textContent)`)
  await control({ do: 'heal' })
  await says(inFrame('#data-rows'), /amber/)
})

await step('fits a phone', async () => {
  await resize(390, 844)
  await send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-color-scheme', value: 'dark' }] })
  for (const view of ['cluster', 'service']) {
    await run(`${find(`#view-${view}`)}.click()`)
    await until(`document.body.dataset.view === '${view}'`)
    assert.ok(await run('document.documentElement.scrollWidth <= innerWidth'))
    assert.ok(await run(`${inFrame('html')}.scrollWidth <= innerWidth`))
  }
})

await browser.close()
