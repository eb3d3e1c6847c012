// A first try of `tidelock dev game.lua --users ann,bob`: two users play by the forms, the author breaks the service, finds the
// line on the page and fixes it, and the leader dies.
//
//   node spec/live/page/game.mjs ADDRESS_OF_THE_PAGE FILE_OF_THE_SERVICE [FOLDER FOR PICTURES]
import assert from 'node:assert/strict'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { openBrowser } from './browser.mjs'

const [address, file, folder] = process.argv.slice(2)
const browser = await openBrowser(folder), page = await browser.open('about:blank'), { run, until, send } = page
const original = readFileSync(file, 'utf8')

const FRAME = 'document.querySelector("iframe").contentDocument'
const find = (selector, root = 'document') => `${root}.querySelector(${JSON.stringify(selector)})`
const all = (selector, root = 'document') => `[...${root}.querySelectorAll(${JSON.stringify(selector)})]`
const says = (element, pattern) => until(`${pattern}.test(${element}?.textContent)`)
const logs = (kind, pattern) => until(`${all(`#log .${kind} pre`, FRAME)}.some(one => ${pattern}.test(one.textContent))`)
const step = (what, work) => browser.step(`game ${what}`, work, page)

async function pressButton(selector, text) {
  const button = `${all(selector, FRAME)}.find(one => one.textContent.startsWith('${text}'))`
  await until(`Boolean(${button})`)
  await run(`${button}.focus()`)
  await page.press('Enter')
}

// Fills a form by keyboard, and returns its answer.
async function call(user, name, ...values) {
  const form = `[aria-label="game.${name}"]`, answer = find(`${form} output`, FRAME)
  await pressButton('#act-as button', user)
  await run(`${answer}.replaceChildren(); ${find(`${form} :is(input, button)`, FRAME)}.focus()`)
  for (const value of values) {
    await run(`${FRAME}.activeElement.select()`)
    await page.type(String(value))
    await page.press('Tab')
  }
  await page.press('Enter')
  return until(`${answer}.querySelector('pre')?.textContent`)
}

function save(text) {
  writeFileSync(`${file}.new`, text)
  renameSync(`${file}.new`, file)
}

// Saves the service with a mistake, and returns the number of its line.
function saveWith(right, wrong) {
  assert.ok(original.includes(right))
  save(original.replace(right, wrong))
  return original.split(right)[0].split('\n').length
}

const deploys = count => until(`${all('#log .saved', FRAME)}.length === ${count}`)

// The place is marked, and the user sees it without scrolling.
const pointsAt = line => until(`${all('#log li:last-child b', FRAME)}.some(place => {
  const { x, y, height } = place.getBoundingClientRect()
  return place.textContent.endsWith('game.lua:${line}') && ${FRAME}.elementFromPoint(x + 1, y + height / 2) === place })`)

await step('begins without rows', async () => {
  await send('Emulation.setDeviceMetricsOverride', { width: 1280, height: 720, deviceScaleFactor: 1, mobile: false })
  await page.go(address)
  await until(`Boolean(${find('[aria-label="game.open"]', FRAME)} && ${find('#strip .leader')})`)
  await pressButton('#data-maps button', 'game.games')
})

await step('is played by two users', async () => {
  assert.equal(await call('ann', 'open', 'Lunch break'), '1')
  assert.equal(await call('bob', 'open', 'Rematch'), '2')
  await call('bob', 'join', 1)
  await call('ann', 'join', 2)
  assert.match(await call('bob', 'move', 1, 5), /^NOT_YOUR_TURN/)
  for (const [user, cell] of [['ann', 1], ['bob', 5], ['ann', 2], ['bob', 9]]) assert.equal(await call(user, 'move', 1, cell), '"next"')
  assert.equal(await call('ann', 'move', 1, 3), '"you win"')
  await logs('print', /won:.*by = .dev\|ann/)
  await says(find('#data-rows tr', FRAME), /Lunch break/)
  await says(find('#data-table', FRAME), /winner/)
  assert.deepEqual([await call('bob', 'wins'), await call('ann', 'wins')], ['0', '1'])
})

await step('keeps hostile strings as text', async () => {
  await call('ann', 'open', '<img src=x onerror=alert(1)></pre><b>x.lua:1')
  await logs('print', /opens <img src=x onerror=alert\(1\)><\/pre><b>x\.lua:1$/)
  await says(find('#data-rows', FRAME), /<img src=x/)
  assert.equal(await run(`document.images.length + ${FRAME}.images.length`), 0)
  await call('ann', 'open', `\u202e${'long '.repeat(900)}`)
  await logs('print', /opens \\xe2\\x80\\xaelong .* \.\.\. \(cut\)$/)
  assert.ok(await run(`${find('#log li:last-child', FRAME)}.offsetHeight < 70`))
})

await step('shows the line of a save that does not load', async () => {
  await pointsAt(saveWith('match.o = ctx.user', 'match.o = = ctx.user'))
})

await step('shows the line of a failed call', async () => {
  const line = saveWith('if board[line[1]] == mark', 'if board.cells[line[1]] == mark')
  await deploys(1)
  assert.doesNotMatch(await call('bob', 'move', 2, 1), /next/)
  await says(find('[aria-label="game.move"] output', FRAME), /The log has the cause/)
  await logs('error', /game\.move FAILED.*\nservice traceback:[^]*has_line/)
  await pointsAt(line)
})

await step('shows the line of a failed timer', async () => {
  const line = saveWith('(ctx.state.wins[winner] or 0) + 1', 'ctx.state.wins[winner] + 1')
  await deploys(2)
  for (const [user, cell] of [['bob', 1], ['ann', 5], ['bob', 2], ['ann', 9], ['bob', 3]]) await call(user, 'move', 2, cell)
  await logs('error', /timer.*rank.* FAILED/)
  await pointsAt(line)
  await says(find('#panel + #problems', FRAME), /rank/)
})

await step('continues after the fix, and without the leader', async () => {
  const field = find('[aria-label="game.move"] input', FRAME), forms = find('#services', FRAME)
  const typing = `[${field}.value, ${FRAME}.activeElement === ${field}, document.activeElement.tagName, ${forms}.scrollTop]`
  await page.resize(1280, 500) // so that the forms scroll
  await until(`${forms}.scrollHeight > ${forms}.clientHeight + 40`)
  await run(`${field}.focus(); ${field}.value = '77'; ${forms}.scrollTop = 40`)
  saveWith('cell:int(1..9)', 'cell:int(1..9) [remark]')
  await deploys(3)
  await says(find('[aria-label="game.move"]', FRAME), /remark/)
  assert.deepEqual(await run(typing), ['77', true, 'IFRAME', 40])
  await logs('dev', /1 line added, 1 deleted/)
  await until(`${find('#deploy-error', FRAME)}.hidden`)
  const killed = await until(`${find('#strip .leader')}?.id`)
  await run(`${find('#replica')}.value = 'node ${killed.at(-1)}'; ${find('#replica')}.dispatchEvent(new Event('change'))`)
  const { x, y } = await run(`${find(`#${killed} button`)}.getBoundingClientRect().toJSON()`)
  for (const type of ['mousePressed', 'mouseReleased'])
    await send('Input.dispatchMouseEvent', { type, x: x + 9, y: y + 9, button: 'left', clickCount: 1 })
  await until(`Boolean(${find(`#${killed}.down`)} && ${find('#strip .leader')})`)
  await says(find('#node-title', FRAME), new RegExp(`Node [^${killed.at(-1)}]`))
  assert.deepEqual(await run(typing), ['77', true, 'IFRAME', 40])
  await call('bob', 'join', 3)
  assert.equal(await call('ann', 'move', 3, 5, ''), '"next"')
  assert.equal(await call('ann', 'wins'), '1')
})

await browser.close()
