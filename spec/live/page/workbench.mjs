// The rules of dev's workbench, on workbench.lua: typed cells, the list of functions, the panels, and the keyboard.
//
//   node spec/live/page/workbench.mjs ADDRESS_OF_THE_PAGE ADDRESS_OF_A_NODE FILE_OF_THE_SERVICE [FOLDER FOR PICTURES]
import assert from 'node:assert/strict'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { openBrowser } from './browser.mjs'
import { all, call, find, formOf, FRAME, pick, says } from './dev_page.mjs'

const [address, node, file, folder] = process.argv.slice(2)
const browser = await openBrowser(folder), page = await browser.open('about:blank'), { run, until } = page
const original = readFileSync(file, 'utf8')

const step = (what, work) => browser.step(`workbench ${what}`, work, page)
const boxOf = selector => run(`${find(selector)}.getBoundingClientRect().toJSON()`)
const visibleForms = (root = FRAME) => run(`${all('.offer', root)}.filter(form => form.checkVisibility()).map(form => form.ariaLabel)`)
const tableOf = root => run(`${all('#data-table tr', root)}.map(row => [...row.cells].map(cell => cell.textContent))`)

const TABLE = [
  ['(key)', 'zone', 'value', 'amount', 'first', 'second'],
  ['a', 'north', '1', '129.5', 'false', 'true'],
  ['b', '<img src=x>', '"1"', '7', '', ''],
  ['c', 'say "hi"', '""', '0.25', '', ''],
  ['d', '"nil"', '', '', '', ''],
  ['e', '" padded"', '"true"', '', '', ''],
  ['f', '"a\\nb"', '"{}"', '', '', '']]

function save(addedCode) {
  writeFileSync(`${file}.new`, original.replace(/return bench\n$/, `${addedCode}return bench\n`))
  renameSync(`${file}.new`, file)
}

async function addQueries(...names) {
  const queries = names.map(name => `bench.queries.${name} = { args = '', run = function() return 1 end }\n`)
  save(queries.join(''))
  await until(`${all('.offer')}.length === ${3 + names.length}`)
}

async function tabTo(selector) {
  for (let presses = 0; presses < 80; presses++) {
    await page.press('Tab')
    if (await run(`${FRAME}.hasFocus() && ${FRAME}.activeElement === ${find(selector)}`)) return
  }
  assert.fail(`the Tab key does not reach ${selector}`)
}

async function checkPanels() {
  const boxes = await Promise.all(['#panel', '#services', '#log'].map(boxOf))
  const { width, height } = await run('({ width: frames[0].innerWidth, height: frames[0].innerHeight })')
  for (const [i, a] of boxes.entries()) {
    assert.ok(a.top >= 0 && a.left >= 0 && a.right <= width && a.bottom <= height, `panel ${i} leaves the frame`)
    for (const b of boxes.slice(i + 1)) assert.ok(a.right < b.left || b.right < a.left || a.bottom < b.top, `panel ${i} touches another`)
  }
}

await step('orders columns as declared, and quotes only strings that could mislead', async () => {
  await page.resize(1280, 720)
  await page.go(address)
  await until(`${all('#data-rows tr')}.length === 6`)
  assert.deepEqual(await tableOf(FRAME), TABLE)
  const marks = await run(`${all('#data-rows td:nth-child(3) code')}.map(code => getComputedStyle(code, '::before').content)`)
  assert.deepEqual(marks, ['none', 'none', 'none', '"nil"', 'none', 'none'])
})

await step('aligns numbers at their points', async () => {
  const ends = await run(`${all('#data-rows td:nth-child(4) code')}.slice(0, 3).map(code => {
    const range = ${FRAME}.createRange()
    range.setStart(code.firstChild, 0)
    range.setEnd(code.firstChild, code.textContent.split('.')[0].length)
    return range.getBoundingClientRect().right })`)
  assert.ok(Math.max(...ends) - Math.min(...ends) < 1, String(ends))
})

await step('gives the table the height of its rows, and the log the rest', async () => {
  const [box, table, log] = await Promise.all(['#data-table', '#data-table table', '#log'].map(boxOf))
  assert.ok(box.height - table.height < 3)
  assert.ok(log.height > 250)
  await checkPanels()
})

await step('has a heading and landmarks', async () => {
  assert.match(await run('document.querySelector("header h1").textContent'), /workbench\.lua$/)
  assert.equal(await run(`${all('main', 'document')}.length + ${all('main')}.length`), 1)
  assert.ok(await run('Boolean(document.querySelector("main iframe"))'))
})

await step('shows few functions together, and one of many', async () => {
  await addQueries('one')
  assert.deepEqual(await visibleForms(), ['bench.add', 'bench.count', 'bench.lines', 'bench.one'])
  assert.equal(await run(`${find('#picker')}.checkVisibility()`), false)
  await addQueries('one', 'two')
  assert.deepEqual(await visibleForms(), ['bench.add'])
})

await step('keeps the inputs and a large result in sight, also after another function and a deploy', async () => {
  await call(page, 'bench.lines', '300')
  await says(page, '.picked pre', /line 300/)
  await pick(page, 'bench.two')
  await pick(page, 'bench.lines')
  await addQueries('one', 'two', 'three')
  assert.deepEqual(await visibleForms(), ['bench.lines'])
  assert.equal(await run(`${find('.picked input')}.value`), '300')
  const [result, panel] = await Promise.all(['.picked pre', '#services'].map(boxOf))
  assert.ok(result.height > 350 && result.bottom < panel.bottom)
  await checkPanels()
})

await step('follows a query and events, and calls a command, all by keyboard', async () => {
  await tabTo('[href="#events"]')
  await page.press('Enter')
  await tabTo('#events button')
  await page.press('Enter')
  await tabTo('#picker select')
  await page.press('ArrowUp')
  await tabTo(`${formOf('bench.count')} [aria-pressed]`)
  await page.press('Enter')
  await says(page, `${formOf('bench.count')} pre`, /^6$/)
  await tabTo('#picker select')
  await page.press('Home')
  await tabTo('.picked input')
  await page.type('<img src=y>')
  await page.press('Enter')
  await says(page, `${formOf('bench.count')} pre`, /^7$/)
  assert.deepEqual(await visibleForms(), ['bench.add', 'bench.count'])
  await tabTo('#log-filter')
})

await step("keeps users' text as text", async () => {
  for (const selector of ['.picked pre', '#events ol', '#log']) await says(page, selector, /<img src=y>/)
  await says(page, '.picked p', /<img src=x> adds/)
  await run(`${find('[href="#data-section"]')}.click()`)
  await says(page, '#data-rows th', /^<img src=y>$/)
  assert.equal(await run(`document.images.length + ${FRAME}.images.length`), 0)
})

await step('keeps the newest line of the log in sight while the rows take its room', async () => {
  for (let i = 10; i < 25; i++) {
    await call(page, 'bench.add', `key${i}`)
    await says(page, '.picked pre', new RegExp(`key${i}`))
  }
  await says(page, '#log', /added key24/)
  await until(`!${find('#data-next')}.disabled`)
  for (const id of ['trouble', 'data-section']) {
    await run(`${find(`[href="#${id}"]`)}.click()`)
    await until(`${find('#log li:last-child')}.getBoundingClientRect().bottom < ${find('#log')}.getBoundingClientRect().bottom`)
    await checkPanels()
  }
})

await step("shares the table and the list of functions with the node's page", async () => {
  await page.go(`http://${node}/`)
  await until(`${all('#data-rows tr', 'document')}.length === 10`)
  const [header, , ...rows] = await tableOf('document')
  assert.deepEqual([header, ...rows.slice(0, 6)], TABLE)
  assert.deepEqual(await visibleForms('document'), ['bench.add'])
})

await step('does not call the fields of a row missing if it cannot read them', async () => {
  await run(`${all('.chip', 'document')}.find(chip => chip.textContent.startsWith('bench.trees')).click()`)
  await until(`document.getElementById('data-rows').textContent.includes('MessagePack')`)
  const marks = await run(`${all('#data-rows td code', 'document')}.map(code => getComputedStyle(code, '::before').content)`)
  assert.deepEqual(marks, Array(4).fill('none'))
})

await step('keeps the rows in sight beside many maps and variables', async () => {
  const names = Array.from({ length: 40 }, (_, i) => `a_rather_long_name_${i}`)
  const declarations = names.map(name => `bench.state.${name}_map = 'map'\nbench.vars.${name} = 0\n`)
  save(`bench.vars = {}\n${declarations.join('')}`)
  await page.go(address)
  await until(`${all('#data-variables button')}.length === 12 && ${all('#data-rows tr')}.length >= 5`)
  const [row, table, panel] = await Promise.all(['#data-rows tr:nth-child(5)', '#data-table', '#panel'].map(boxOf))
  assert.ok(row.bottom <= table.bottom && table.bottom <= panel.bottom)
  await checkPanels()
})

await browser.close()
assert.deepEqual(browser.said, [])
