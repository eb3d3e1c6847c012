// A day with rooms.lua on dev's page. At last, another project takes the page's port.
//
//   node spec/live/page/project.mjs TIDELOCK DIRECTORY PAGE_PORT WEBHOOK_PORT [FOLDER FOR PICTURES]
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { openBrowser } from './browser.mjs'

const [tidelock, directory, port, webhookPort, folder] = process.argv.slice(2)
const browser = await openBrowser(folder), page = await browser.open('about:blank'), { run, until } = page

const FRAME = 'document.querySelector("iframe")?.contentDocument'
const find = (selector, root = FRAME) => `${root}?.querySelector(${JSON.stringify(selector)})`
const says = (selector, pattern, root) => until(`${pattern}.test(${find(selector, root)}?.innerText.replace(/\\s+/g, ' ').trim())`)
const click = selector => until(`(button => button && !button.click())(${find(selector)})`)
const showTab = id => click(`#panel [href="#${id}"]:not([hidden])`)
const step = (what, work) => browser.step(`project ${what}`, work, page)
const resize = (width, height) => page.send('Emulation.setDeviceMetricsOverride', { width, height, deviceScaleFactor: 1, mobile: false })

let dev
process.on('exit', () => dev?.kill('SIGINT'))

function startDev(...words) {
  dev = spawn(tidelock, ['dev', '--nodes', '1', '--show', port, '--port', process.env.DEV_PORT, ...words],
    { env: { ...process.env, TMPDIR: directory } })
  let said = ''
  return new Promise((resolve, reject) => {
    dev.on('exit', () => reject(new Error(said)))
    for (const stream of [dev.stdout, dev.stderr]) stream.on('data', text => (said += text).includes('In a browser') && resolve())
  })
}

async function stopDev() {
  dev.kill('SIGINT')
  await once(dev, 'exit')
}

async function book(guest, count) {
  await run(`${find('[aria-label="rooms.book"] input')}.focus()`)
  for (const value of [guest, String(count)]) {
    await run(`${FRAME}.activeElement.select()`)
    await page.type(value)
    await page.press('Tab')
  }
  await page.press('Enter')
}

// Forwards as a tunnel does: with its public name as the Host.
const tunnel = createServer((incoming, outgoing) => {
  const headers = { ...incoming.headers, host: 'rooms.example', 'x-forwarded-proto': 'https' }
  incoming.pipe(request({ host: '127.0.0.1', port: webhookPort, method: incoming.method, path: incoming.url, headers },
    answer => answer.pipe(outgoing.writeHead(answer.statusCode, answer.headers))))
}).listen(0, '127.0.0.1').unref()
const post = (path, body) => fetch(`http://127.0.0.1:${tunnel.address().port}${path}`, { method: 'POST', body })

await step('has a name, and no form for an internal command', async () => {
  await startDev('spec/live/page/rooms.lua', '--webhooks', webhookPort)
  await resize(1400, 900)
  await page.go(`http://127.0.0.1:${port}/`)
  await says('#project', /: rooms\.lua$/, 'document')
  await says('#service-rooms', /book/)
  await showTab('timers-section') // a schedule is enough for the tab to appear
  await says('#timers-rows', /^\S+ sweep next run/)
  await showTab('data-section')
  assert.match(await run('document.title'), /rooms\.lua/)
  assert.equal(await run(find('[aria-label="rooms.release"]')), null)
  await run('frames[0].confirm = () => true')
  await click('#act-as button')
})

await step('shows a date beside a time', async () => {
  await book('<img src=x>', 1)
  await says('#data-rows', /held/)
  const [time, ...added] = await run(`(cells => [cells[3].textContent, ...cells.map(cell => getComputedStyle(cell, '::after').content)])(
    [...${FRAME}.querySelectorAll('#data-rows code')])`)
  assert.deepEqual(added, ['none', 'none', 'none', `"${await run(`new Date(${time}).toLocaleString()`)}"`])
})

await step('runs the reminder now, which fails', async () => {
  await showTab('timers-section')
  await says('#timers-rows', /remind pending until .*\[1,"<img src=x>"\]/)
  await click('[aria-label^="Run now: rooms.remind"]')
  await says('#timers-rows', /remind failed .*not paid yet/)
})

await step('is paid through a tunnel, and retries the reminder', async () => {
  assert.equal((await post('/v1/rooms/book', '["eve"]')).ok, false)
  assert.equal((await post('/v1/webhooks/rooms/pay', '1')).status, 200)
  await click('[aria-label^="Retry: rooms.remind"]')
  await says('#data-rows', /reminded/)
})

await step('cancels a timer, and only runs a schedule', async () => {
  await book('bob', 1)
  await says('#timers-rows', /bob/)
  await click('#timers-rows tr:last-child [aria-label^="Cancel: rooms.remind"]')
  await says('#timers-rows', /^\S+ sweep next run [^[]*\[\] Run now$/)
  await click('[aria-label^="Run now: rooms.sweep"]')
  await says('#log', /swept/)
})

await step('turns the pages of timers', async () => {
  await book('club', 200)
  await click('#timers-next:enabled')
  await says('#timers-section', /^(?!.*\[3,).*club.*Page 2/)
  await click('#timers-previous:enabled')
  await says('#timers-section', /\[3,"club".*Page 1/)
})

await step('fills the height with rows', async () => {
  await showTab('data-section')
  for (const height of [1400, 900]) {
    await resize(1400, height)
    await until(`(box => box.clientHeight > ${height - 450} && box.scrollHeight === box.clientHeight)(${find('#data-table')})
      && ${find('#log')}.offsetHeight < 180`)
  }
})

await step('filters the log, which has the findings of check', async () => {
  await says('#log', /check \S+ rooms\.first\(\) fails on the initial state/)
  await run(`${find('#log-filter')}.focus()`)
  await page.type('print BOB')
  await book('carl', 1)
  await until(`${find('#log')}.textContent.includes('carl')`)
  await says('#log', /^Log \d+ of \d+ hidden \S+ print \S+ booked by bob$/)
})

await step('gives way to another on its port', async () => {
  await stopDev()
  await startDev('examples/kv.lua')
  await says('#project', /: kv\.lua$/, 'document')
  await says('#data-maps', /^kv\./)
})

await step('opens on a map of the first service, with its form on the screen', async () => {
  await stopDev()
  await startDev('examples/poll.lua', 'examples/kv.lua')
  await resize(1280, 720)
  await says('#data-maps [aria-pressed=true]', /^poll\.votes 0$/)
  await says('#data-variables', /total = 0/)
  assert.equal(await run(`${find('[href="#timers-section"]')}.checkVisibility()`), false)
  await until(`${find('[aria-label="poll.vote"]')}.checkVisibility()`)
  for (const view of ['service', 'cluster']) {
    await run(`document.getElementById('view-${view}').click()`)
    await until(`document.body.dataset.view === '${view}'`)
    await until(`${find('[aria-label="poll.vote"]')}.getBoundingClientRect().bottom <= frames[0].innerHeight`)
  }
})

await step("prefers the first service's empty map to the rows of another", async () => {
  await run(`{ const form = ${find('[aria-label="kv.set"]')}
    for (const field of [...form.querySelectorAll('input, textarea')].slice(0, 2)) field.value = 'tea'
    form.requestSubmit() }`)
  await says('#data-maps', /kv\.rows 1/)
  await page.go(`http://127.0.0.1:${port}/`)
  await says('#data-maps [aria-pressed=true]', /^poll\.votes 0$/)
})

await browser.close()
await stopDev()
