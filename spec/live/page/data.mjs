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
const press = async (...keys) => { for (const key of keys) await page.press(key) }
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
  var cells = row => [...row.cells].map(cell => cell.textContent)
  var table = () => [...document.querySelectorAll('#data-table tr')].map(cells)
  var choose = name => [...$('data-maps').children].find(button => button.firstChild.data === name).click()
  var highlighted = [], animate = Element.prototype.animate
  Element.prototype.animate = function (...args) {
    highlighted.push(this)
    return animate.apply(this, args)
  }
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
  await run('search("", "from", "999990")')
  await keysAre(...tenFrom(999990))
  await run('$("data-next").focus()')
  await press('Enter')
  await keysAre(1000000)
  assert.equal(await run('document.activeElement.id'), 'data-table')
  await run('search("", "from", "999998")')
  await keysAre(999998, 999999, 1000000)
  assert.equal(await run('$("data-next").disabled'), true)
})

await step('updates rows and shows the history of one', async () => {
  await run('document.querySelector("#data-rows button").click()')
  await until('text("row-value").includes("stock = 5")')
  assert.equal(shell('call', 'shop.sell', '999998', '2'), 0)
  await until('text("row-value").includes("stock = 3") && table()[1].join() === "999998,s998,3"')
  await run('$("row-why").click()')
  await until('$("row-history").children.length === 2')
  assert.match(await run('text("row-history")'), /shop.sell \[999998,2\]Lineshop.lua:12 .*stock = 5.*stock = 3.*shop.fill.*no row/)
  await checkLayouts('history')
  await run('$("row-dialog").close()')
})

await step('shows keys and values of every type as text', async () => {
  await run('$("data-maps").lastChild.click()')
  await keysAre(true, 1.5, '42nd', '<img src=x>', '["anna",7]', '{"$base64":"Yv8A"}', 'large')
  assert.match(await run('text("data-rows")'), /<script>1<\/script>.*left\\u202eright.*x… \(900,000 characters\)/)
  assert.equal(await run('document.querySelectorAll("main img, main script").length'), 0)
  await checkLayouts('types')
  for (const [word, key] of [['42', '42nd'], ['["anna"]', '["anna",7]'], ['{"$base64":"Yv8="}', '{"$base64":"Yv8A"}'], ['la', 'large']]) {
    await run(`search('', 'prefix', ${JSON.stringify(word)})`)
    await keysAre(key)
  }
  await run('document.querySelector("#data-rows button").click()')
  await until('document.querySelector("#row-value pre")?.textContent.length === 100022')
  await run('$("row-dialog").close()')
})

await step('gives columns to objects, and to an empty map with a schema', async () => {
  assert.equal(shell('deploy', 'spec/live/page/zoo.lua'), 0)
  assert.equal(shell('call', 'zoo.fill'), 0)
  await until('text("data-maps").includes("zoo.wide 10")')
  await run('choose("zoo.empty")')
  await until('table().join() === "(key),name,age" && text("data-empty") === "This map is empty."')
  await checkLayouts('empty')
  await run('choose("zoo.wide")')
  await until('table()[0].length === 41')
  assert.deepEqual(await run('table()[0].slice(1, 3)'), ['field1', 'field2'])
  await checkLayouts('wide')
  await run('choose("zoo.keepers")')
  await keysAre('ann', 'bob')
  assert.deepEqual(await run('table()'), [['(key)', '(value)', 'at', 'best', 'food', 'home', 'path'],
    ['ann', 'Keeper', '<1>{ x = 2 }', 'math.huge', 'FOODS.hay', '<table 1>', '{ { { 1 } } }'], ['bob', '', '', '3', '', '', '']])
  await checkLayouts('objects')
})

await step('opens a tree by keyboard, and highlights what changes', async () => {
  await run('$("data-table").focus()')
  await press('Tab', 'ArrowDown')
  assert.equal(await run('document.activeElement.textContent'), 'bob')
  await press('ArrowUp', 'Enter')
  await until('text("row-value").startsWith("Keeper {")')
  await run('document.querySelector("#row-value summary").focus()')
  await press('Tab', 'Tab', 'Tab', 'Enter')
  await until('$("row-value").innerText.includes("[1] = { 1 }")')
  await press('Tab', 'Enter')
  await until('$("row-value").innerText.includes("[1] = 1")')
  await run('highlighted = []')
  assert.equal(shell('call', 'zoo.visit'), 0)
  await until('$("row-value").innerText.includes("[1] = 7") && text("data-variables").includes("visits = 1")')
  assert.equal(await run('document.activeElement.textContent'), '[1] = { 7 }')
  // The variables, the table and the dialog have separate live queries, whose answers arrive in any order.
  await until('text("data-rows").includes("{ { { 7 } } }")')
  const highlightedIn = id => run(`highlighted.filter(element => $("${id}").contains(element)).map(element => element.textContent)`)
  assert.deepEqual(await highlightedIn('data-variables'), ['visits = 1'])
  assert.deepEqual(await highlightedIn('data-rows'), ['{ { { 7 } } }', 'ann'])
  await checkLayouts('tree')
  await press('Escape')
  await until('document.activeElement.textContent === "ann"')
})

await step('shows hostile names as text, and bounds large rows', async () => {
  await run('choose("zoo.hostile")')
  await keysAre('names', 'plain')
  const [columns, names, plain] = await run('table()')
  assert.deepEqual(columns.slice(2, -1), ['__proto__', '["\\xff"]', '["%const"]', '["%ref"]', '["<img src=x>"]'])
  assert.match(columns.at(-1), /^k{200}… \(9,999 characters\)$/)
  assert.match(names[1], /<img src=x>/)
  assert.deepEqual([...names.slice(2), plain[4]], ['{ a = 1 }', '"\\xfe"', '', '1', '1', '1', 'A'])
  await run('document.querySelector("#data-rows button").click()')
  await until('text("row-value").includes("__proto__ = { a = 1 }")')
  assert.equal(await run('document.images.length'), 0)
  await checkLayouts('hostile')
  await run('$("row-dialog").close()')
  assert.equal(shell('call', 'zoo.grow'), 0)
  await keysAre('names', 'plain', 'ring', 'sparse')
  assert.equal(await run('table()[0].length'), 52)
  await run('document.querySelectorAll("#data-rows button")[2].click()')
  await until('text("row-value").startsWith("<1>{ next = { next = ")')
  await checkLayouts('ring')
  await run('$("row-dialog").close(); document.querySelectorAll("#data-rows button")[3].click()')
  await until('text("row-value").endsWith("Show more (900 left)")')
  await run('document.querySelector("#row-value button").click()')
  assert.equal(await run('document.querySelectorAll("#row-value .leaf").length'), 200)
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
  await keysAre('names', 'plain', 'ring', 'sparse')
})

await browser.close()
assert.deepEqual(browser.said.filter(line => !/^(Failed to load resource|WebSocket connection to .* failed)/.test(line)), [])
