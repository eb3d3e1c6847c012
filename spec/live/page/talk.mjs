// What the audience of a talk can read at its prompts: messages, refusals, long pins and names, and the calls of other clients.
//
//   node spec/live/page/talk.mjs BINARY DIRECTORY PORT_OF_THE_PAGE [FOLDER FOR PICTURES]
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { openBrowser } from './browser.mjs'

const [binary, directory, port, folder] = process.argv.slice(2)
const browser = await openBrowser(folder), page = await browser.open('about:blank')
const { run, until, press } = page
let child
process.on('exit', () => child?.kill('SIGINT'))

const all = selector => `[...document.querySelectorAll(${JSON.stringify(selector)})]`
const texts = selector => run(`${all(selector)}.map(one => one.textContent)`)
const says = (selector, pattern) => until(`${all(selector)}.some(one => ${pattern}.test(one.textContent))`)
const step = (what, work) => browser.step(`talk ${what}`, work, page)

async function present(script) {
  writeFileSync(`${directory}/talk.lua`, script)
  child = spawn(binary, ['run', `${directory}/talk.lua`, `--show=${port}`], { stdio: ['ignore', 'pipe', 'pipe'] })
  await new Promise((resolve, reject) => {
    let output = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', piece => (output += piece).includes(`:${port}`) && resolve())
    child.on('exit', () => reject(new Error(output)))
  })
  await page.go(`http://127.0.0.1:${port}/`)
}

async function end() {
  await says('#status.good', /has ended/)
  child.kill('SIGINT')
  await once(child, 'exit')
}

async function seeRequest() {
  await says('#pending li', /^3 → 2 RequestVote, held “Vote for me in term \d+\. My log ends with entry \d+ of term \d+\.”$/)
  assert.deepEqual(await texts('#picture .message text'), ['?'])
  assert.deepEqual(await texts('.candidate .role'), ['1 vote, needs 2'])
}

async function seeRefusal() {
  await says('#pending li', /^2 → 3 VoteReply, held .* Reason: the candidate's log is behind this node's\.$/)
  assert.deepEqual(await texts('#picture .message text'), ['✕'])
  await says('#changes span', /^node 2 refuses node 3 its vote: the candidate's log is behind/)
}

await page.send('Emulation.setDeviceMetricsOverride', { width: 1280, height: 720, deviceScaleFactor: 1, mobile: false })
await page.send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-reduced-motion', value: 'reduce' }] })

await step('shows a held request', async () => {
  await present(`
    local c = require 'tidelock.cluster' { mode = 'sim', prevote = false, machines = { kv = 'examples/kv.lua' } }
    c:hold_timeouts()
    c:campaign(1)
    assert(c:call('kv.set', 'x', 1))
    c:partition({ 3 }, 'rest')
    assert(c:with { node = 1 }:call('kv.set', 'x', 2))
    c:skew(1, 3600000)
    c:kill(1)
    c:heal()
    c:sleep(2000)
    c:hold('*')
    c:campaign(3)
    c:prompt('asked')
    c:deliver('3->2', 'RequestVote')
    c:prompt('refused')
    c:slow { from = 2, links = 60000 }
    c:release('*')
    c:prompt('released')
    c:report { html = '${directory}/talk.html' }`)
  await seeRequest()
  await says('#changes span', /^the clock of node 1 is off by 1 h$/)
})

await step('says why a vote is refused', async () => {
  await says('#status.prompt', /asked/) // the request shows before the script has reached its prompt
  await press('ArrowRight')
  await seeRefusal()
  await says('#status.prompt', /refused/)
})

await step('shows a message in flight, and those of an earlier prompt', async () => {
  await press('ArrowRight')
  await says('#pending li', /^2 → 3 VoteReply “/)
  await press('ArrowLeft')
  await seeRefusal()
  await press('ArrowRight')
  await says('#status.prompt', /released/)
})

await step('shows the messages after a step of the clock', async () => {
  const [before] = await texts('#clock')
  await run(`document.querySelector('#step').click()`)
  await until(`document.querySelector('#clock').textContent !== '${before}' && ${all('#pending li')}.length > 0`)
  await press('ArrowRight')
  await end()
})

await step('has the messages in a report', async () => {
  await page.go(pathToFileURL(`${directory}/talk.html`).href)
  await press('ArrowRight')
  await seeRequest()
  await press('ArrowRight')
  await seeRefusal()
})

await step('has room for long texts, and lists each call once', async () => {
  const value = 'pizza 12, sushi 10, tacos 10', name = 'Ann at the back door'
  await present(`
    local c = require 'tidelock.cluster' { machines = { kv = 'examples/kv.lua' } }
    c:show('kv.get', 'x')
    assert(c:with { name = '${name}' }:call('kv.set', 'x', '${value}'))
    c:wait_equal()
    c:prompt(c.to)`)
  await until(`${all('#nodes td.answer')}.filter(one => one.textContent === '${value}').length === 3`)
  assert.ok(await run(`${all('#nodes .answer')}.every(one => one.scrollWidth <= one.clientWidth)`))
  assert.deepEqual(await texts('.node .answer'), [value, value, value])
  assert.deepEqual(await texts('.caller .who'), [name])
  await says('#status.prompt', /:/)
  const called = spawnSync(binary, ['call', '--to', (await texts('#status'))[0], 'kv.del', 'y'], { encoding: 'utf8' })
  await says('#calls li', /kv\.del/)
  assert.equal((await texts('#calls li')).filter(text => /kv\.(set|get)/.test(text)).length, 1, called.stderr)
})

await press('ArrowRight')
await end()

// The texts of the elements that are neither hidden nor scrolled out of view.
const visible = selector => run(`${all(selector)}.filter(one => {
  const { x, bottom } = one.getBoundingClientRect()
  return one.contains(document.elementFromPoint(x + 3, bottom - 3))
}).map(one => one.textContent)`)

async function next(prompt) {
  await press('ArrowRight')
  await says('footer .prompt', prompt)
  await run('new Promise(requestAnimationFrame)')
}

async function seeChanges() {
  assert.deepEqual(await visible('.replicas td.changed'), [...Array(5).fill('100 (removed)'), ...Array(5).fill('100 99')])
  assert.deepEqual(await visible('.replicas td.differs.old'), ['100', '100'])
  assert.deepEqual(await texts('#nodes th.answer'), ['kv.get order'])
  assert.match((await visible('#changes .left-out span')).join(), /kv prints/)
  const events = (await visible('#changes span')).join('\n')
  for (const pattern of [/prints 100/, /<b>not yet<\/b>/, /kv.get fails: there is no such key × 3/, /kill/, /becomes leader/])
    assert.match(events, pattern)
}

await step('keeps changed rows and rare events in view', async () => {
  await present(`${readFileSync('spec/live/page/panels.lua')} c:report { html = '${directory}/panels.html' }`)
  await says('#status.prompt', /full/)
  await next(/changed/)
  await seeChanges()
})

await step('shows nested fields and a text, and goes back', async () => {
  await next(/nested/)
  await press('ArrowLeft')
  await seeChanges()
  await next(/nested/)
  assert.deepEqual(await visible('.replicas td.changed:nth-child(2)'), ['figs, 2', '<i>Ann</i>', 'Oslo'])
  assert.deepEqual(await visible('#display pre'), ['<b>one</b>\n  two'])
})

await step('keeps a panel, and names the limit of pins', async () => {
  await next(/large/)
  assert.equal((await texts('#panels section')).length, 2)
  await says('.replicas td', /at most 4096 bytes/)
})

await step('lists the events of two clusters', async () => {
  await next(/two/)
  assert.match((await visible('#changes span')).join('\n'), /kill.*West: node \d becomes leader/s)
})

// Draws five nodes with a pin, and then these lines, in a viewer that replaces the page's.
const drawLines = (...lines) => run(`(async () => {
  const { Scene } = await import('./page/scene.js'), { Viewer } = await import('./page/viewer.js'), scene = new Scene()
  if (!window.drawn) {
    for (let timer = setTimeout(() => {}); timer > 0; timer--) clearInterval(timer)
    const root = document.querySelector('#viewer').cloneNode()
    window.requestAnimationFrame = () => 0
    document.querySelector('#viewer').replaceWith(root)
    window.drawn = new Viewer(root)
  }
  for (const line of ${JSON.stringify([{ kind: 'pin', pin: 1, label: 'pin' }, ...onAll({ kind: 'start' }), ...lines])})
    scene.add({ at: 0, ...line })
  drawn.show(scene)
  drawn.showMessages(scene, 0)
  return scene.marks
})()`)
const onAll = line => [1, 2, 3, 4, 5].map(node => ({ ...line, node }))
const shown = (value, error) => ({ kind: 'shown', node: 1, pin: 1, value, error })
const record = { a: 1, b: 'x'.repeat(40), c: {} }
const overlap = (left, right) => run(`${all(left)}[0].getBoundingClientRect().right > ${all(right)}[0].getBoundingClientRect().left`)

await step('marks only real changes, and no error as a loss', async () => {
  for (const between of [shown(null, 'BUSY: later'), shown({}), shown({ a: 0, b: 0, d: 0 })]) {
    await drawLines(shown(record), { kind: 'continued' }, between, shown({ ...record, a: '1' }))
    assert.deepEqual(await texts('td.changed'), ['1 "1"'])
  }
  await drawLines(...onAll(shown(record)), shown(null, 'TOO_LARGE'), { kind: 'prompt' })
  assert.deepEqual(await texts('.replicas td:is(.failed, .differs)'), ['TOO_LARGE', '?', '?', '?'])
})

await step('keeps short texts apart', async () => {
  await drawLines(shown('😀'.repeat(21)), { ...shown(null, 'SCRIPT_ERROR'), node: 2 })
  assert.deepEqual(await texts('.answer.failed'), ['SCRIPT_ERROR', 'SCRIPT_ERROR'])
  const call = { request: 1, client: 'Ann', name: 'shop.order' }
  await drawLines(...onAll(shown({ total: 1, votes: 1 })), { ...call, kind: 'request' },
    { ...call, kind: 'reply', value: { code: 'WRONG_COMMAND' } })
  assert.ok(!await overlap('#node-4 .answer', '#node-3 .answer'))
  assert.ok(!await overlap('.caller .who', '.caller .result'))
  assert.deepEqual(await texts('th.vote'), ['voted for'])
})

await step('has no answer of a node until it has the service', async () => {
  const unknown = shown(null, 'UNKNOWN_COMMAND: kv.get')
  await drawLines(unknown)
  assert.deepEqual(await texts('.answer.failed'), [])
  await drawLines(shown(1), { kind: 'stopped', node: 1 }, { kind: 'start', node: 1 }, unknown)
  assert.deepEqual(await texts('#row-1 .answer'), [''])
  await drawLines(shown(1), unknown)
  assert.deepEqual(await texts('#row-1 .answer'), ['UNKNOWN_COMMAND'])
})

await step('numbers and marks source, and has cells for deploys, timers and a snapshot', async () => {
  const commands = ['kv.set a 1', '(noop)', '(deploy)', '(due)', '(observation)']
  await drawLines({ kind: 'progress', node: 1, last: 9, commit: 9, runs: [[1, 2]], commands }, { kind: 'snapshot', node: 1, index: 6 },
    { kind: 'display', text: 'a\nb\u202e', first: 11, mark: 12 }, { kind: 'script', what: 'step', text: 'look', focus: ['logs', 'code'] })
  assert.deepEqual(await run(`${all('#display pre > *')}.map(one => one.dataset.line)`), ['11', '12'])
  assert.deepEqual(await texts('#display mark'), ['b\\u202e'])
  assert.deepEqual(await texts('#row-1 td:not(.thin) .entry span'), ['snapshot', 'deploy', 'timer'])
  assert.deepEqual(await run(`['#legend', '#picture'].map(one => document.querySelector(one).checkVisibility())`), [true, false])
})

await step('prefers calls to a heartbeat', async () => {
  for (const entries of [0, 1]) {
    await drawLines(shown(record), { kind: 'still' }, { kind: 'pending', message: 'AppendEntries', node: 1, to: 2, entries })
    assert.equal(await run(`document.querySelector('#calls').checkVisibility()`), entries === 0)
  }
})

await step('names the active cluster', async () => {
  await drawLines({ kind: 'state', node: 1, role: 'leader', term: 2 }, { kind: 'cluster', cluster: 2, nodes: 3, title: 'West' },
    { kind: 'script', cluster: 2, what: 'kill', text: 'kill node 1' })
  assert.deepEqual(await texts('#caption'), ['West: No node leads'])
  assert.deepEqual(await texts('#nodes caption'), ['West'])
  await page.go('about:blank')
  await page.go(`http://127.0.0.1:${port}/`)
  await says('#status.prompt', /two/)
})

await step('has the panels in a report', async () => {
  await press('ArrowRight')
  await end()
  await page.go(pathToFileURL(`${directory}/panels.html`).href)
  await next(/full/)
  await next(/changed/)
  await seeChanges()
})

await step('shows the nodes for a prompt that invites a click, and all parts until the next step', async () => {
  await present(`
    local c = require 'tidelock.cluster' { mode = 'sim', machines = { kv = 'examples/kv.lua' } }
    c:step('one', function() c:wait_equal() end, { focus = 'logs' })
    c:prompt('plain')
    c:step('two', nil, { focus = 'logs' })
    c:prompt('invited', { kill = 1 })`)
  const shows = (selector, wanted) => until(`document.querySelector('${selector}').checkVisibility() === ${wanted}`)
  await says('#status.prompt', /plain/)
  await shows('#picture', false)
  await press('a')
  await shows('#changes', true)
  await next(/invited/)
  await shows('#changes', false)
  await shows('#picture', true)
  await press('ArrowRight')
  await end()
})

await step('plays a slow step of a report, unless the reader has chosen a speed', async () => {
  writeFileSync(`${directory}/slow.lua`, `
    local c = require 'tidelock.cluster' { mode = 'sim', machines = { kv = 'examples/kv.lua' } }
    c:wait_equal()
    c:prompt('before')
    c:step('slow', function() assert(c:call('kv.set', 'x', 1)) end, { focus = 'nodes', speed = 0.002 })
    c:sleep(500)
    c:prompt('after')
    c:report { html = '${directory}/slow.html' }`)
  assert.equal(spawnSync(binary, ['run', `${directory}/slow.lua`]).status, 0)
  await page.go(pathToFileURL(`${directory}/slow.html`).href)
  await next(/before/)
  const speed = `document.querySelector('#speed')`
  const play = () => run(`window.seen = new Set()
    new MutationObserver(() => seen.add(${speed}.value).add(${all('.message')}.length > 0 && ${speed}.value + ' with messages'))
      .observe(document.querySelector('#screen'), { subtree: true, childList: true })
    document.querySelector('#play').click()`).then(() => says('footer .prompt', /after/)).then(() => run('[...seen]'))
  assert.ok((await play()).includes('0.002 with messages'))
  assert.equal(await run(`${speed}.value`), '1')
  await press('ArrowLeft')
  await run(`${speed}.value = '2'; ${speed}.dispatchEvent(new Event('change'))`)
  assert.ok(!(await play()).includes('0.002'))
})

await browser.close()
