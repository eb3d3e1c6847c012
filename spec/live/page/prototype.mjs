// The page of `tidelock new stock --web` while each node dies, and while dev is restarted.
//
//   node spec/live/page/prototype.mjs Chromium|Firefox TIDELOCK DIRECTORY PORT [FOLDER FOR PICTURES]
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { openBrowser } from './browser.mjs'
import { openFirefox } from './firefox.mjs'

const [name, tidelock, directory, port, folder] = process.argv.slice(2)
const browser = await (name === 'Firefox' ? openFirefox() : openBrowser())
const page = browser.page ?? await browser.open('about:blank'), { run, until } = page

let dev
process.on('exit', () => dev?.kill('SIGINT'))

// Returns ann's link, and the address of dev's page.
function startDev(...words) {
  dev = spawn(tidelock, ['dev', `${directory}/stock.lua`, '--port', port, ...words], { env: { ...process.env, TMPDIR: directory } })
  let said = ''
  return new Promise((resolve, reject) => {
    dev.on('exit', () => reject(new Error(said)))
    for (const stream of [dev.stdout, dev.stderr]) stream.on('data', text => {
      const found = /In a browser, (?<operator>\S+)[^]*as ann: (?<link>\S+)\n/.exec(said += text)
      if (found) resolve(found.groups)
    })
  })
}

async function stopDev() {
  dev.kill('SIGINT')
  await once(dev, 'exit')
}

async function control(operator, action, node) {
  const answer = await fetch(`${operator}control`, { method: 'POST', body: JSON.stringify({ do: action, node }) })
  assert(answer.ok, await answer.text())
}

const says = (selector, pattern) => until(`${pattern}.test(document.querySelector('${selector}')?.textContent)`)
const follow = link => run(`void setTimeout(() => location.assign(${JSON.stringify(link)}))`) // `go` would wait for the fragment to stay

async function reload() {
  await run('void (window.isOld = setTimeout(() => location.reload()))')
  await until('!window.isOld')
}

async function addApple(count) {
  await says('#user', /^Logged in as dev\|ann$/)
  await run('document.querySelector("button[value=add]").click()')
  await says('ul', new RegExp(`^apples: ${count}$`))
  await says('#state', /^$/)
}

async function shoot(title) {
  for (const scheme of !folder ? [] : page.send ? ['light', 'dark'] : ['light']) {
    await page.send?.('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-color-scheme', value: scheme }] })
    for (const [width, height] of [[1280, 720], [390, 700]]) {
      await page.resize(width, height)
      await page.shoot(`${folder}/prototype-${title}-${name}-${width}-${scheme}.png`)
    }
  }
}

try {
  const { link, operator } = await startDev()
  await follow(link)
  await addApple(1)
  assert.equal(await run(`fetch('${operator}users.json').then(() => 'read', () => 'refused')`), 'refused')
  assert.equal(await run("fetch('/', { headers: { Accept: 'text/html' } }).then(answer => answer.status)"), 404)

  for (const node of [1, 2, 3]) {
    await control(operator, 'kill', node)
    await addApple(2 * node)
    await reload()
    await addApple(2 * node + 1)
    await control(operator, 'start', node)
  }

  await stopDev()
  await says('#state', /may be out of date/)
  await shoot('stopped')
  const fresh = await startDev('--nodes', '1')
  await says('#user', /^Not logged in\. If tidelock dev was restarted, open the new link/)
  await says('ul', /^$/)
  await shoot('restarted')
  await reload()
  await says('#user', /open the new link/)
  await follow(fresh.link)
  await addApple(1)
  for (const alert of ['#error', '#list-error']) await says(alert, /^$/)
} finally {
  await browser.close()
}
await stopDev()
