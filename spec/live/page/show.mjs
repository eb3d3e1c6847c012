// The viewer as a presenter uses it, by mouse and keys. The steps start `tidelock run --show` and `tidelock dev` themselves.
//
//   node spec/live/page/show.mjs BINARY DIRECTORY PORT_OF_THE_PAGE [FOLDER FOR PICTURES]
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { openBrowser } from './browser.mjs'

const [binary, directory, port, folder] = process.argv.slice(2)
const browser = await openBrowser(folder), page = await browser.open('about:blank'), address = `http://127.0.0.1:${port}/`
const { run, until, send, press } = page
let child
process.on('exit', () => child?.kill('SIGINT'))

const resize = (width, height) => send('Emulation.setDeviceMetricsOverride', { width, height, deviceScaleFactor: 1, mobile: false })
const prefer = value => send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-color-scheme', value }] })
const find = selector => `document.querySelector(${JSON.stringify(selector)})`
const text = selector => run(`${find(selector)}.textContent`)
const texts = selector => run(`[...document.querySelectorAll(${JSON.stringify(selector)})].map(one => one.textContent)`)
const says = (selector, pattern) => until(`${pattern}.test(${find(selector)}?.textContent)`)
const leader = () => until(`${find('.node.leader')}?.id.slice(5)`)

// After each step the page fits a projector and a phone.
const step = (what, work) => browser.step(`show ${what}`, async () => {
  await work()
  assert.ok(await run(`(${find('#screen')}?.scrollHeight ?? 0) <= innerHeight && document.documentElement.scrollWidth <= innerWidth`))
  await resize(390, 844)
  await prefer('dark')
  assert.ok(await run(`!${find('#screen')} || document.documentElement.scrollWidth <= innerWidth`))
  if (folder) await sleep(300).then(() => page.shoot(`${folder}/show-${what.replaceAll(' ', '-')}-narrow.png`))
  await resize(1280, 720)
  await prefer(what.includes('link') ? 'dark' : 'light')
  if (folder) await sleep(300)
}, page)

// Clicks the middle of an element with the mouse, so nothing may lie above it.
async function click(selector) {
  const box = await run(`${find(selector)}.getBoundingClientRect().toJSON()`), x = box.x + box.width / 2, y = box.y + box.height / 2
  for (const type of ['mouseMoved', 'mousePressed', 'mouseReleased'])
    await send('Input.dispatchMouseEvent', { type, x, y, button: type === 'mouseMoved' ? 'none' : 'left', clickCount: 1 })
}

async function tell(id, action, role) {
  await click(`#node-${id} .body`)
  await click(`#menu [name=${action}]`)
  await until(find(`#node-${id}${role}`))
}

// Starts tidelock, and waits until it prints the address of its page. stop(text) waits for that output, interrupts, and returns the exit code.
async function start(...args) {
  child = spawn(binary, args, { stdio: ['ignore', 'pipe', 'pipe'] })
  const ended = once(child, 'exit')
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', piece => { output += piece })
  const printed = text => eventually(() => output.includes(text), () => output)
  await printed(`:${port}`)
  return { async stop(text) {
    await printed(text)
    child.kill('SIGINT')
    return (await ended)[0]
  } }
}

async function eventually(holds, explain) {
  for (const end = Date.now() + 60000; !holds(); await sleep(50)) assert.ok(Date.now() < end, explain())
}

await resize(1280, 720)
let started

await step('presents a demo up to a prompt', async () => {
  started = await start('run', 'examples/demos/failover.lua', `--show=${port}`, '100')
  await page.go(address)
  await says('#status.prompt', /kill the leader/)
  const old = await leader()
  await press('ArrowRight')
  await says('#status.prompt', /restart/)
  assert.match(await text('#caption'), new RegExp(`elect node ${await leader()}`))
  assert.notEqual(await leader(), old)
  assert.equal(await text(`#node-${old} .role`), 'down')
  await until(`Number(${find('.node.leader .answer')}.textContent) > Number(${find('.node.down .answer')}.textContent)`)
  assert.equal(await run(`${find('#calls')}.checkVisibility()`), false)
  await press('a')
  await until(`${find('#calls')}.checkVisibility()`)
  assert.match(await text('#calls .ok'), /kv\.set key-\d+/)
  assert.match(await text('#changes'), /becomes leader in term/)
})

await step('goes back to an earlier prompt', async () => {
  await press('ArrowLeft')
  await says('#status.past', /kill the leader/)
  assert.equal(await run(find('.node.down')), null)
  assert.ok(await run(`${find('#back')}.disabled && ${find('#heal')}.disabled`))
  await click('#continue')
  await says('#status.prompt', /restart/)
  assert.ok(await run(`{ const style = getComputedStyle(${find('#continue:hover')}); style.color !== style.backgroundColor }`))
})

await step('presents a demo to its end', async () => {
  await tell(await run(`${find('.node.down')}.id.slice(5)`), 'start', ':not(.down)')
  await click('#continue')
  await says('#status.good', /has ended/)
  const answers = await texts('#nodes td.answer')
  assert.deepEqual(answers, Array(3).fill(answers[0]))
  assert.equal(answers[0], (await text('#caption')).match(/^Verdict: every node has (\d+) keys/)[1])
  assert.equal(await started.stop('The final picture'), 0)
})

await step('shows entries that are overwritten', async () => {
  started = await start('run', '--mode', 'sim', 'examples/demos/overwrite.lua', `--show=${port}`)
  await says('#status.prompt', /All logs are equal/)
  const old = await leader()
  await click('#continue')
  await says('#status.prompt', /has elected/)
  await click('#continue')
  await says('#status.prompt', /Which entries survive/)
  assert.deepEqual((await texts(`#row-${old} .entry.open span`)).filter(one => one.startsWith('set')), ['set x lost1', 'set x lost2'])
  await until(`[...document.querySelectorAll('#nodes .entry.committed span')].filter(one => one.textContent === 'set x kept').length === 3`)
})

await step('shows messages in slow motion', async () => {
  const choose = speed => run(`${find('#speed')}.value = '${speed}'; ${find('#speed')}.dispatchEvent(new Event('change'))`)
  await choose(0.02)
  await click('#hold') // the prompt holds the clock
  await until(find('#picture .message'))
  if (folder) await page.shoot(`${folder}/show-message.png`)
  await choose(1)
  // A busy browser draws late, and the status must not get ahead of the picture.
  await run('window.onTime = requestAnimationFrame; window.requestAnimationFrame = draw => setTimeout(draw, 2000); true')
  await click('#continue')
  await says('#status.good', /has ended/)
  await run('window.requestAnimationFrame = onTime; true')
  const cells = await page.run(`[...document.querySelectorAll('#nodes td .entry > span')].map(cell => cell.innerHTML).join()`)
  assert.match(cells, /<del>set x lost1/)
  assert.doesNotMatch(cells.replace(/<del>.*?<\/del>/g, ''), /lost/)
  assert.equal(await run(`document.querySelectorAll('#changes .overwrite').length`), 2)
  await until(find('#timeline .overwrite'))
  assert.equal(await started.stop('The final picture'), 0)
})

await step('follows the next run and holds virtual time', async () => {
  writeFileSync(`${directory}/talk.lua`, `
    local c = require 'tidelock.cluster' { nodes = 5, founders = 4, machines = { kv = 'examples/kv.lua' } }
    c:show('kv.get', 'a')
    assert(c:call('kv.set', 'a', '<i>x</i>'))
    assert(c:change_members { add = 5 })
    c:start(5)
    c:wait_equal()
    assert(c:change_members { remove = c:leader().id % 4 + 1 })
    assert(c:snapshot(c:leader()))
    c:step('</script><!--<script><i>', function() c:note('<i>&amp;') end)
    c:prompt('<i>Go on')
    for _, word in ipairs { 'one', 'two', 'three' } do c:note(word) end
    c:report { html = '${directory}/talk.html', svg = '${directory}/talk.svg', title = '</title><i>' }
    error('<i>no luck', 0)`)
  started = await start('run', '--mode', 'sim', `${directory}/talk.lua`, `--show=${port}`)
  await says('#status.prompt', /^<i>Go on$/)
  await until(`${find('#node-5.learner')} && ${find('.node.removed')}`)
  await says('#hold', /Play/)
  await says('#clock', /held/)
  const held = await until(`/\\.\\d{3} s/.test(${find('#clock')}.textContent) && ${find('#clock')}.textContent`)
  await click('#step')
  await until(`parseFloat(${find('#clock')}.textContent) > ${parseFloat(held)}`)
  await click('#hold')
  await says('#hold', /Hold/)
  assert.match(await text('#changes'), /takes a snapshot/)
})

await step('says that a script has failed', async () => {
  await press('Enter')
  await says('#status.bad', /has failed: <i>no luck/)
  assert.equal(await started.stop('The final picture'), 1)
})

let killed
await step('kills and pauses nodes of dev by mouse', async () => {
  started = await start('dev', 'examples/kv.lua', '--show', port, '--port', process.env.DEV_PORT)
  await until(`!${find('#save')}.hidden`)
  await send('Page.reload') // until now, the page of the last script has followed dev
  await says('#project', /kv\.lua/) // the name moves the links beside it
  await click('#view-cluster')
  await until(`document.body.dataset.view === 'cluster'`)
  killed = await leader()
  await tell(killed, 'kill', '.down')
  const next = await leader()
  await tell(next, 'pause', '.paused')
  await tell(next, 'resume', ':not(.paused)')
  await click(`#node-${killed} .body`)
})

await step('cuts a link and saves the script', async () => {
  await press('Escape')
  await tell(killed, 'start', ':not(.down)')
  await click('#link-1-2 .reach')
  await until(find('#link-1-2.cut'))
  await click('#heal')
  await until(`!${find('.link.cut')}`)
  await click('#link-2-3 .reach')
  await until(find('#link-2-3.cut'))
  await send('Page.setDownloadBehavior', { behavior: 'allow', downloadPath: directory })
  await click('#save')
  await eventually(() => existsSync(`${directory}/script.lua`), () => 'nothing was saved')
})

await step('plays the saved script again', async () => {
  await started.stop('')
  const played = spawnSync(binary, ['sim', `${directory}/script.lua`, '--html', `${directory}/again.html`], { encoding: 'utf8' })
  assert.equal(played.status, 0, played.stderr + readFileSync(`${directory}/script.lua`, 'utf8'))
  await page.go(pathToFileURL(`${directory}/again.html`).href)
  await until(`${find('#moment')}.value > 0`)
  await run(`${find('#moment')}.focus()`)
  await press('End')
  await says('#play', /Play/)
  assert.deepEqual((await texts('#changes span')).reverse().map(one => one.split(' ')[0]).filter(word => !['kv', 'node'].includes(word)),
    ['kill', 'pause', 'resume', 'start', 'cut', 'heal', 'cut'])
})

await step('plays a report from a file', async () => {
  await send('Network.enable')
  await send('Network.emulateNetworkConditions', { offline: true, latency: 0, downloadThroughput: -1, uploadThroughput: -1 })
  browser.said.length = 0
  await page.go(pathToFileURL(`${directory}/talk.html`).href)
  await says('#caption', /^<\/script><!--<script><i>$/)
  assert.equal(await text('h1'), '</title><i>')
  await says('#headline.prompt', /^<i>Go on$/)
  assert.equal(await text('#play'), 'Play')
  assert.equal(await text('#notes'), '<i>&amp;')
  await click('#continue')
  await until(`${find('#continue')}.disabled`)
  assert.deepEqual(await texts('#notes li'), ['<i>&amp;', 'one', 'two', 'three'])
  await click('#back')
  await says('#headline.prompt', /^<i>Go on$/)
  assert.equal(await text('#notes'), '<i>&amp;')
  await run(`${find('#moment')}.focus()`)
  const sliderWidth = await run(`${find('#moment')}.offsetWidth`)
  await press('Home')
  assert.equal(await text('#notes'), '')
  assert.equal(await text('#headline'), '')
  assert.equal(await run(`${find('#moment')}.offsetWidth`), sliderWidth)
  const earlyBars = (await texts('#timeline rect')).length
  await press('End')
  await says('#headline', /requests: /)
  assert.ok((await texts('#timeline rect')).length > earlyBars)
  assert.equal(await text('.node.leader .answer'), '<i>x</i>')
  assert.equal(await run('document.querySelectorAll("i:not([class])").length'), 0)
  assert.deepEqual(browser.said, [])
})

await step('draws votes, timers, a joint configuration and a retry', async () => {
  writeFileSync(`${directory}/moments.lua`, `
    local c = require 'tidelock.cluster' { nodes = 4, founders = 3, machines = { kv = 'examples/kv.lua' },
      latency = { { 1, 2, 100 }, { 1, 3, 100 }, { 2, 3, 100 } } }
    local bob, old = c:with { name = 'Bob', timeout = 20000, session = assert(c:session { ttl = 3600000 }) }, c:leader()
    assert(bob:query('kv.get', 'a') or true)
    local call = c:go(function() return bob:call('kv.set', 'a', 1) end)
    c:sleep(150)
    old:kill()
    local votes = 0
    c.recording:follow(function(line) if line.kind == 'vote' and line.term > 2 then votes = votes + 1 end end)
    c:wait('a vote', 20000, function() return votes >= 2 end)
    c:prompt('election')
    assert(call:wait())
    old:start()
    c:wait_equal()
    c:prompt('retry')
    assert(c:change_members { add = 4 })
    c:start(4)
    c:wait_equal()
    c:partition({ 4 }, 'rest')
    c:change_members({ promote = { 4 }, demote = { old.id, c:leader().id == old.id % 3 + 1 and (old.id + 1) % 3 + 1 or old.id % 3 + 1 } },
      { force = true, timeout = 700 })
    c:prompt('joint')
    c:report { html = '${directory}/moments.html' }`)
  const made = spawnSync(binary, ['run', '--mode', 'sim', `${directory}/moments.lua`], { encoding: 'utf8' })
  assert.equal(made.status, 0, made.stdout + made.stderr)
  await send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-reduced-motion', value: 'reduce' }] })
  await page.go(pathToFileURL(`${directory}/moments.html`).href)
  const next = async prompt => { await click('#continue'); assert.equal(await text('#headline'), prompt) }
  const rings = selector => run(`[...document.querySelectorAll('${selector}')].map(one => parseFloat(one.getAttribute('stroke-dasharray')))`)
  await next('election')
  assert.deepEqual(await texts('.node.candidate .role'), ['2 votes, needs 2'])
  assert.deepEqual(await texts('.votes text'), ['vote'])
  assert.ok((await rings('.candidate .timer'))[0] > 0)
  await next('retry')
  assert.deepEqual(await rings('.timer.reset'), [100, 100])
  assert.match((await texts('#row-1 td:not(.thin) .entry span')).join(), /set a 1,no-op(,retry of #\d+)+$/)
  assert.match(await text('#calls .retry'), /seq 1, retried \d/)
  assert.ok(await run(`${find('#row-1 .thin .entry')}.offsetWidth`) < 10)
  await resize(390, 844)
  assert.ok(await run(`${find('#row-1 .retry span')}.offsetWidth`) > 20)
  await resize(1280, 720)
  await next('joint')
  assert.match((await texts('.sets text')).join(), /^old voters 1 2 3,new voters \d 4$/)
  assert.deepEqual(browser.said, [])
})

await step('animates the SVG', async () => {
  await page.go(pathToFileURL(`${directory}/talk.svg`).href)
  const captionAt = part => run(`{ const svg = document.documentElement
    svg.pauseAnimations()
    svg.setCurrentTime(${part} * ${find('animate')}.getSimpleDuration())
    new Promise(drawn => requestAnimationFrame(() => requestAnimationFrame(drawn))).then(() =>
      [...document.querySelectorAll('.caption')].filter(one => one.getBoundingClientRect().width > 0).map(one => one.textContent)) }`)
  assert.deepEqual(await captionAt(0), ['</title><i>'])
  assert.deepEqual(await captionAt(0.99), ['</script><!--<script><i>'])
})

await browser.close()
