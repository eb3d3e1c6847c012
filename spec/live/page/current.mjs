// Old results and rows never look current: on a node's page, on dev's page, and on the page of `tidelock new stock --web`.
//
//   node spec/live/page/current.mjs Chromium|Firefox BINARY DEV_PAGE STOCK_PAGE PORT_OF_A_NODE ITS_PID [FOLDER_FOR_PICTURES]
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { openBrowser } from './browser.mjs'
import { all, find, formOf, FRAME, pick } from './dev_page.mjs'
import { openFirefox } from './firefox.mjs'

const [name, binary, dev, stock, port, pid, folder] = process.argv.slice(2)
const browser = await (name === 'Firefox' ? openFirefox() : openBrowser())
const page = browser.page ?? await browser.open('about:blank'), { run, until } = page
let root = 'document'

const textOf = selector => `${find(selector, root)}?.textContent`
const says = (selector, pattern) => until(`${pattern}.test(${textOf(selector)})`)
const isGrey = selector => run(`getComputedStyle(${find(selector, root)}).opacity < 1`)
const control = fields => fetch(`${dev}control`, { method: 'POST', body: JSON.stringify(fields) }).then(answer => assert.ok(answer.ok))
const tidelock = (to, ...args) => String(execFileSync(binary, [...args, '--to', to, '--timeout', '60000'], { stdio: 'pipe' }))

async function type(selector, text) {
  await until(`Boolean(${find(selector, root)})`)
  await run(`(input => { input.focus(); input.value = '${text}'; input.dispatchEvent(new Event('input', { bubbles: true })) })(
    ${find(selector, root)})`)
}

async function follow(query, text) {
  await pick(page, query, root)
  await type(`${formOf(query)} input`, text)
  await run(`${find(`${formOf(query)} [aria-pressed]`, root)}.click()`)
  await says(`${formOf(query)} output`, /^✓ live/)
}

async function shoot(what) {
  for (const scheme of folder && page.send ? ['dark', 'light'] : []) {
    await page.send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-color-scheme', value: scheme }] })
    for (const [width, height] of [[390, 844], [1280, 720]]) {
      await page.resize(width, height)
      await page.shoot(`${folder}/current-${what}-${scheme}-${width}.png`)
    }
  }
}

async function checkDevsPage() {
  const [add, get] = ['stock.add', 'stock.get'].map(formOf)
  root = FRAME
  await page.go(dev)
  await follow('stock.get', 'apples')
  const nodes = (await run('document.querySelector("iframe").dataset.nodes')).split(',')
  await run(`(${find('#events select')}).value = 'stock'`)
  await run(`${find('#events form')}.requestSubmit()`)
  await pick(page, 'stock.add')
  await type(`${add} input`, 'apples')
  await page.press('Enter')
  await says(`${add} output`, /^✓/)
  await says('#events ol', /apples/)

  // The page has read the tasks by now, but that is not a call of the service.
  await until(`/stock.add/.test(document.getElementById('calls').textContent)`)
  assert.doesNotMatch(await run('document.getElementById("calls").textContent'), /tasks\./)

  await control({ do: 'kill', node: 1 })
  tidelock(nodes[1], 'call', 'stock.add', 'pears')
  await says('#data-rows', /pears/)
  await says('#events ol', /pears/)
  assert.equal(await run(`${all('#events li')}.length`), 2)
  await page.go('about:blank')
  await page.go(dev)
  await says('#data-note', /· live/)

  // After a reload, the frame may first ask the dead node. It must not wait for that request, whose timeout is suppressed here.
  await run(`(frame => {
    const { setTimeout: start } = frame.contentWindow
    frame.contentWindow.setTimeout = (work, ms) => ms > 3000 ? frame.dataset.waits = 'yes' : start.call(frame.contentWindow, work, ms)
    frame.restore = () => { frame.contentWindow.setTimeout = start }
    frame.dataset.node = '${nodes[0]}'
  })(document.querySelector('iframe'))`)
  await says('#stale', /Not live/)
  await until('document.querySelector("iframe").dataset.waits')
  await run(`document.querySelector('iframe').dataset.node = '${nodes[1]}'`)
  await says('#data-note', /· live/)
  await run('document.querySelector("iframe").restore()')

  await follow('stock.get', 'apples')
  await pick(page, 'stock.add')
  await type(`${add} input`, 'apples')
  await page.press('Enter')
  await says(`${add} output`, /^✓/)
  await control({ do: 'kill', node: 3 })
  await type(`${add} input`, 'plums')
  assert.ok(await isGrey(`${add} pre`))
  await says('#stale', /Not live: node 2 may be behind/)
  await says(`${get} output`, /^not live/)
  await shoot('earlier')
  await page.press('Enter')
  assert.match(await run(textOf(`${add} output`)), /^Waiting for the answer …$/)
  await shoot('waiting')

  await control({ do: 'start', node: 1 })
  await says(`${get} output`, /^✓ live/)
  await run(`${find(`${get} [aria-pressed]`)}.click()`)
  await says(`${get} output`, /^no longer followed/)
}

async function checkGeneratedPage() {
  root = 'document'
  await page.go(stock)
  await says('ul', /apples/)
  assert.equal(await run('getComputedStyle(document.documentElement).colorScheme'), 'light dark')
  await control({ do: 'kill', node: 2 })
  await run('document.querySelector("button").click()')
  await says('#waiting', /Waiting/)
  await says('#state', /out of date/)
  assert.ok(await isGrey('ul'))
  await shoot('generated')
}

async function checkNodesPage() {
  const node = `127.0.0.1:${port}`
  const [anna, boss] = ['anna', 'boss'].map(user => tidelock(node, 'token', 'add', user, '--role', 'admin').match(/tidelock_\w+/)[0])
  tidelock(node, 'call', 'kv.set', 'colour', 'teal')
  tidelock(node, 'call', 'shop.fill')
  process.env.TIDELOCK_TOKEN = boss
  tidelock(node, 'token', 'add', 'anonymous', '--role', 'read')
  tidelock(node, 'token', 'revoke', 'anonymous')

  async function logIn(token) {
    await type('#token-field', token)
    await page.press('Enter')
    await says('#data-note', /· live/)
  }

  await page.go(`http://${node}/`)
  await logIn(anna)
  tidelock(node, 'token', 'revoke', 'anna')
  await says('#headline', /denies access/)
  await says('#data-note', /not live: the node denies access/)
  for (const part of ['#data-table', '#data-maps', '#tasks-rows', '#timers-table', '#cluster']) assert.ok(await isGrey(part), part)
  await shoot('revoked')

  await logIn(boss)
  await follow('kv.get', 'colour')
  assert.equal(await isGrey('#data-table'), false)
  process.kill(pid, 'SIGKILL')
  // The labels change with the connection, and not when a request has timed out.
  const labels = await until(`/no connection/.test(${textOf(formOf('kv.get'))})
    && [${textOf('#data-note')}, ${textOf(`${formOf('kv.get')} output`)}]`)
  for (const label of labels) assert.match(label, /not live/)
  await says('#headline', /does not answer/)
  await says('#data-rows', /teal/)
}

try {
  await page.resize(1280, 720)
  await checkDevsPage()
  await checkGeneratedPage()
  await checkNodesPage()
} finally {
  await browser.close()
}
