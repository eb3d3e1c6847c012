// The data browser on a million rows of shop.lua: data.mjs PORT PID TIDELOCK BROKEN-CODE [FOLDER for pictures]. The node is killed at last.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { openBrowser } from './browser.mjs'

const [port, pid, tidelock, broken, folder] = process.argv.slice(2)
const browser = await openBrowser(folder)
const page = await browser.open(`http://127.0.0.1:${port}/`)
const { run, until } = page
const step = (what, work) => browser.step(what, work, page)
const shell = (...words) => spawnSync(tidelock, [...words, '--to', `127.0.0.1:${port}`]).status
const keysAre = (...keys) => until(`keys() === ${JSON.stringify(keys.join())}`)
const tenFrom = (first, by = 1) => Array.from({ length: 10 }, (_, i) => first + i * by)

// Checks that the page fits a laptop and a phone, and takes pictures of both in both themes.
async function checkLayouts(name) {
  for (const [width, height] of [[390, 1600], [1280, 720]]) {
    await page.send('Emulation.setDeviceMetricsOverride', { width, height, deviceScaleFactor: 1, mobile: false })
    assert.ok(await run('document.documentElement.scrollWidth <= document.documentElement.clientWidth'), `${name} overflows ${width}`)
    for (const value of folder ? ['dark', 'light'] : []) {
      await page.send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-color-scheme', value }] })
      await page.shoot(`${folder}/${name}-${width}-${value}.png`)
    }
  }
}

await run(`var $ = id => document.getElementById(id)
  var text = id => $(id).textContent
  var keys = () => [...document.querySelectorAll('#data-rows th')].map(cell => cell.textContent).join()
  var search = (by, match, word, reverse = false) => {
    $('data-by').value = by, $('data-match').value = match, $('data-word').value = word, $('data-reverse').checked = reverse
    $('data-search').dispatchEvent(new Event('input'))
  }`)

await step('lists maps with their counts and turns pages', async () => {
  await keysAre(...tenFrom(1))
  assert.equal(await run('text("data-maps")'), 'shop.items 1,000,000shop.odd 7')
  await run('$("data-next").click()')
  await keysAre(...tenFrom(11))
  await run('$("data-previous").click()')
  await keysAre(...tenFrom(1))
  await run('search("", "prefix", "", true)')
  await keysAre(...tenFrom(1000000, -1))
})

await step('searches by index and by key', async () => {
  await run('search("shelf", "key", "s7")')
  await keysAre(...tenFrom(7, 1000))
  await run('$("data-next").click()')
  await keysAre(...tenFrom(10007, 1000))
  await checkLayouts('index')
  await run('search("", "key", "[{}]")')
  await until('text("data-empty").startsWith("A key is")')
  await run('search("", "from", "999998")')
  await keysAre(999998, 999999, 1000000)
  assert.equal(await run('$("data-next").disabled'), true)
})

await step('updates rows and shows the history of one', async () => {
  await run('document.querySelector("#data-rows button").click()')
  await until('text("row-value").includes(`"stock":5`)')
  assert.equal(shell('call', 'shop.sell', '999998', '2'), 0)
  await until('text("row-value").includes(`"stock":3`) && text("data-rows").includes(`"stock":3`)')
  await run('$("row-why").click()')
  await until('$("row-history").children.length === 2')
  assert.match(await run('text("row-history")'), /shop.sell \[999998,2\]Lineshop.lua:11 .*"stock":5.*"stock":3.*shop.fill.*no row/)
  await checkLayouts('history')
  await run('$("row-dialog").close()')
})

await step('shows keys and values of every type as text', async () => {
  await run('$("data-maps").lastChild.click()')
  await keysAre(true, 1.5, '"42nd"', '"<img src=x>"', '["anna",7]', '{"$base64":"Yv8A"}', '"large"')
  assert.match(await run('text("data-rows")'), /<script>1<\/script>.*left\\u202eright.*x… \(900,002 characters\)/)
  assert.equal(await run('document.querySelectorAll("main img, main script").length'), 0)
  await checkLayouts('types')
  for (const [word, key] of [['42', '"42nd"'], ['["anna"]', '["anna",7]'], ['{"$base64":"Yv8="}', '{"$base64":"Yv8A"}'], ['la', '"large"']]) {
    await run(`search('', 'prefix', ${JSON.stringify(word)})`)
    await keysAre(key)
  }
  await run('document.querySelector("#data-rows button").click()')
  await until('text("row-value").endsWith("and 800002 more characters")')
  await run('$("row-dialog").close()')
})

await step('shows the file and line of a failed deploy', async () => {
  assert.notEqual(shell('deploy', broken), 0)
  await until('!$("deploy-error").hidden && text("deploy-title") === "The last deploy of shop failed in broken.lua, line 2"')
  await checkLayouts('deploy')
  await run('$("service-shop").scrollIntoView()')
  await checkLayouts('forms')
})

await step('keeps the rows of a dead node and marks them', async () => {
  process.kill(pid, 'SIGKILL')
  await until('text("data-note").includes("not live")')
  await keysAre('"large"')
})

await browser.close()
assert.deepEqual(browser.said.filter(line => !/^(Failed to load resource|WebSocket connection to .* failed)/.test(line)), [])
