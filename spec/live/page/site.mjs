// The website as a visitor uses it: under a path of a plain file server, on a phone, and from a folder.
//
//   node spec/live/page/site.mjs SITE [FOLDER FOR PICTURES]
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { extname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { openBrowser } from './browser.mjs'

const [site, folder] = process.argv.slice(2)
const PREFIX = '/any/path/'
const TYPES = { '.html': 'text/html', '.css': 'text/css', '.js': 'text/javascript', '.svg': 'image/svg+xml' }

const server = createServer((request, response) => {
  const { pathname } = new URL(request.url, 'http://localhost')
  const file = join(site, pathname.slice(PREFIX.length))
  if (!pathname.startsWith(PREFIX) || !existsSync(file)) return response.writeHead(404).end()
  response.writeHead(200, { 'content-type': TYPES[extname(file)] ?? 'application/octet-stream' }).end(readFileSync(file))
}).listen(0, '127.0.0.1')
await once(server, 'listening')
const top = `http://127.0.0.1:${server.address().port}${PREFIX}`

const browser = await openBrowser(folder), page = await browser.open('about:blank')
const { run, until } = page

const resize = width => page.send('Emulation.setDeviceMetricsOverride', { width, height: 720, deviceScaleFactor: 1, mobile: false })
const says = (selector, pattern) => until(`${pattern}.test(document.querySelector(${JSON.stringify(selector)})?.textContent ?? '')`)

async function follow(text, path) {
  await run(`[...document.links].find(link => link.textContent === ${JSON.stringify(text)}).click()`)
  await until(`location.href.endsWith(${JSON.stringify(path)}) && document.readyState === 'complete'`)
}

async function search(query) {
  await run('document.querySelector("[name=q]").focus()')
  await page.type(query)
  await page.press('Enter')
  await says('#found', /result/)
}

// The browser reports each request that failed or that a policy refused. The page lists the others.
async function checkRequests() {
  const requested = await run('performance.getEntriesByType("resource").map(entry => entry.name)')
  assert.deepEqual(requested.filter(address => !address.startsWith(top)), [])
  assert.deepEqual(browser.said, [])
}

async function step(what, work) {
  await browser.step(`site ${what}`, work, page)
}

await resize(1280)

await step('has a service, the animation and a way to install on its first screen', async () => {
  await page.go(`${top}index.html`)
  await says('main pre', /poll.commands.vote/)
  for (const selector of ['main pre', 'main img', '.actions [href="download.html"]']) {
    const bottom = await run(`document.querySelector('${selector}').getBoundingClientRect().bottom`)
    assert.ok(bottom <= 720, `${selector} ends at ${bottom}`)
  }
  assert.equal(await run('document.querySelector("#site-contents")'), null)
})

await step('draws each bar in proportion to its figure', async () => {
  const groups = await run(`[...document.querySelectorAll('.chart dl')].map(group => [...group.querySelectorAll('dd')]
    .map(bar => [Number(bar.textContent.replaceAll(',', '')), parseFloat(getComputedStyle(bar, '::before').width)]))`)
  assert.equal(groups.length, 5)
  for (const bars of groups) {
    const [largest, longest] = bars.reduce((a, b) => a[0] > b[0] ? a : b)
    assert.ok(longest > 50, `the longest bar has ${longest} pixels`)
    for (const [figure, width] of bars) assert.ok(Math.abs(width - longest * figure / largest) < 1, `${figure} has ${width} pixels`)
  }
})

// Returns the faults of a page's layout: boxes that overlap or are cut, and missing pictures. On a phone, code and tables may scroll.
function faultsOfLayout(isPhone) {
  const all = selector => [...document.querySelectorAll(selector)].filter(one => one.checkVisibility())
  const name = one => one.textContent.slice(0, 40) || one.outerHTML.slice(0, 80)
  const boxes = all('header a:not(.to-contents), header input, h1, h2, h3, main p, pre, .copy, figcaption, dt, dd, .drawing, .cards div, .table')
  const faults = []
  for (const [i, one] of boxes.entries()) {
    const a = one.getBoundingClientRect()
    if (a.left < 0 || a.right > innerWidth) faults.push(`outside: ${name(one)}`)
    if (one.scrollWidth > one.clientWidth + 1 && !(isPhone && one.matches('pre, .table'))) faults.push(`cut: ${name(one)}`)
    for (const other of boxes.slice(i + 1)) {
      const b = other.getBoundingClientRect()
      const depth = Math.min(a.right - b.left, b.right - a.left, a.bottom - b.top, b.bottom - a.top)
      if (depth > 1) faults.push(`overlap: ${name(one)}, ${name(other)}`)
    }
  }
  for (const image of all('img')) if (!image.naturalWidth) faults.push(`missing: ${image.src}`)
  for (const frame of all('.frame')) if (frame.scrollHeight > frame.clientHeight + 1) faults.push(`cut: ${name(frame)}`)
  return faults
}

for (const [width, scheme] of [[1280, 'dark'], [390, 'dark'], [390, 'light'], [1280, 'light']]) {
  for (const path of ['index.html', 'demos/index.html', 'manual/concepts.html']) {
    await step(`lays out ${path.replace('/', ' ')} at ${width} in ${scheme}`, async () => {
      await resize(width)
      await page.send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-color-scheme', value: scheme }] })
      await page.go(top + path)
      assert.deepEqual(await run(`(${faultsOfLayout})(${width < 500})`), [])
      const [red] = (await run('getComputedStyle(document.documentElement).backgroundColor')).match(/\d+/)
      assert.equal(red < 128 ? 'dark' : 'light', scheme)
      await checkRequests()
    })
  }
}

await step('has three demos in a row of the gallery, and opens one by keyboard', async () => {
  await page.go(`${top}demos/index.html`)
  assert.equal(await run('[...document.querySelectorAll(".card")].filter(card => card.offsetTop < 360).length'), 3)
  await run('document.querySelector(".summary a").focus()')
  await page.press('Tab')
  await page.press('Tab')
  await page.press('Enter')
  await says('#title', /A checkout/)
})

await step('copies code by keyboard, and only the commands of a session', async () => {
  await page.send('Browser.grantPermissions', { permissions: ['clipboardReadWrite', 'clipboardSanitizedWrite'] })
  await page.go(`${top}manual/tutorial.html`)
  async function copy(text) {
    await run(`[...document.querySelectorAll('pre')].find(block => block.textContent.includes(${JSON.stringify(text)})).focus()`)
    await page.press('Tab')
    await page.press('Enter')
    await until('document.activeElement.parentElement.querySelector("output").textContent === "Copied"')
    return run('navigator.clipboard.readText()')
  }
  assert.equal(await copy('$ tidelock check stock.lua'), 'tidelock check stock.lua\ntidelock test order_spec.lua')
  assert.match(await copy('& DEV=$!'), /^tidelock dev stock.lua > dev.log 2>&1 & DEV=\$!\ntidelock status --wait\ntidelock call/)
  assert.equal(await copy('kill $DEV'), 'kill $DEV; wait $DEV')
  assert.match(await copy('an excerpt'), /^-- stock.lua: an excerpt\nstock.queries.get = \{\n {2}args.*\n\}$/s)
})

await step('says so if the browser refuses to copy', async () => {
  await page.send('Browser.grantPermissions', { permissions: [] })
  await run('document.querySelector(".copy").click()')
  await says('.code output', /refused/)
})

await step('reaches the navigation from the header by keyboard', async () => {
  await page.go(`${top}manual/tutorial.html`)
  await run('document.querySelector(".to-contents").previousElementSibling.focus()')
  await page.press('Tab')
  assert.ok(await run('document.activeElement.matches(".to-contents") && document.activeElement.offsetWidth > 20'))
  await page.press('Enter')
  await page.press('Tab')
  await until('Boolean(document.activeElement.closest("#site-contents"))')
})

await step('plays a failover', async () => {
  await page.go(`${top}index.html`)
  await follow('Play the demo', 'demos/failover.html')
  await until('document.getElementById("moment").valueAsNumber > Number(document.getElementById("moment").min) + 200')
  await until('(document.getElementById("continue").click(), document.getElementById("continue").disabled)')
  await says('#viewer', /Verdict/)
  await checkRequests()
})

await step('leads from a recording to its script', async () => {
  await follow('Script', 'examples/demos/failover.lua.html')
  await says('main', /:kill/)
})

await step('finds an option', async () => {
  await follow('Demos', 'demos/index.html')
  await search('local tzdata')
  await follow('tidelock deploy › --local-tzdata', 'commands/deploy.html#--local-tzdata')
  await says(':target + dd', /rules of time zones/)
})

await step('finds each option by its name and its command', async () => {
  await search('--seed')
  const missed = await run(`SECTIONS.filter(section => section.address.includes('#--')).map(section => section.address).filter(address => {
    const [, command, option] = address.match(/(\\w+)\\.html#(.*)/), input = document.querySelector('[name=q]')
    input.value = command + ' ' + option
    showResults()
    return ![...document.querySelectorAll('#results a')].slice(0, 3).some(link => link.getAttribute('href') === address)
  })`)
  assert.deepEqual(missed, [])
})

await step('finds an option by a question, and despite a typo', async () => {
  for (const [query, best] of Object.entries({ 'number of nodes in dev': /dev › --nodes/, 'call timout': /call › --timeout/ })) {
    await page.go(`${top}search.html?${new URLSearchParams({ q: query })}`)
    await says('#results a', best)
  }
  await says('#found', /"timeout" for "timout"/)
})

await step('finds an error code, and whether tidelock is ready', async () => {
  const wanted = { NO_LEADER: /^Errors/, DEPTH: /^Errors/, LEASE_EXPIRED: /Errors of tasks/, 'is it production ready': /ready for production/ }
  for (const [query, best] of Object.entries(wanted)) {
    await page.go(`${top}search.html?${new URLSearchParams({ q: query })}`)
    await says('#results a', best)
  }
})

await step('takes any query as text', async () => {
  for (const query of ['<img src=x>', '(*', '"', 'a:b^2 ~', '__proto__ constructor', 'x'.repeat(5000)]) {
    await page.go(`${top}search.html?${new URLSearchParams({ q: query })}`)
    await says('#found', /result|Type/)
    assert.equal(await run('document.querySelectorAll("main img").length'), 0)
    await checkRequests()
  }
})

await step('runs the lab', async () => {
  await follow('Lab', 'lab/index.html')
  await says('#place', /^step 1 of/)
  await run('document.getElementById("next").click()')
  await says('#place', /^step 2 of/)
  await checkRequests()
  assert.doesNotMatch(await run('document.querySelector("header").innerText'), /Cluster/)
  await follow('Home', `${PREFIX}index.html`)
})

await step('fits every page on a phone', async () => {
  await resize(390)
  const pagesIn = name => readdirSync(join(site, name), { withFileTypes: true })
    .flatMap(entry => entry.isDirectory() ? pagesIn(join(name, entry.name)) : entry.name.endsWith('.html') ? [join(name, entry.name)] : [])
  const tooWide = []
  for (const path of pagesIn('.')) {
    await page.go(top + path)
    if (await run('document.documentElement.scrollWidth > document.documentElement.clientWidth')) tooWide.push(path)
    await checkRequests()
  }
  assert.deepEqual(tooWide, [])
})

await step("shows a recording's logs on a phone", async () => {
  await page.go(`${top}demos/figure8.html`)
  await until('document.querySelector("#row-1 td.log").offsetWidth > 20')
})

await step('works from a folder', async () => {
  await page.go(pathToFileURL(join(site, 'index.html')).href)
  await follow('tutorial', 'manual/tutorial.html')
  await until('Boolean(document.querySelector(".copy"))')
  await search('delete old rows')
  await says('#results a', /old rows|expir/i)
  await follow('Demos', 'demos/index.html')
  await follow('A split vote', 'demos/split.html')
  await says('#world', /seed 1/)
  assert.deepEqual(browser.said, [])
  await follow('Demos', 'demos/index.html')
  await follow('Lab', 'lab/index.html')
  await says('#trouble', /http\.server/)
})

await browser.close()
server.close()
