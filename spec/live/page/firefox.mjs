// Drives a headless Firefox over WebDriver BiDi. Its page has the methods of browser.mjs that need no DevTools protocol.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { waitUntil } from './browser.mjs'

const BACKGROUND_NETWORKING = ['network.captive-portal-service.enabled', 'network.connectivity-service.enabled', 'app.normandy.enabled',
  'dom.push.enabled', 'datareporting.policy.dataSubmissionEnabled', 'browser.safebrowsing.malware.enabled',
  'browser.safebrowsing.phishing.enabled', 'extensions.update.enabled', 'browser.region.update.enabled', 'browser.newtabpage.enabled',
  'browser.aboutwelcome.enabled', 'media.gmp-manager.updateEnabled']
const PREFERENCES = {
  ...Object.fromEntries(BACKGROUND_NETWORKING.map(name => [name, false])),
  'network.dns.disabled': true, // the pages are on 127.0.0.1, and no other service of the browser finds its server
  'ui.prefersReducedMotion': 1, // a recording then jumps from prompt to prompt
}
const KEYS = { ArrowLeft: '\uE012', ArrowRight: '\uE014', Enter: '\uE007' }

function addressOf(child) {
  return new Promise((resolve, reject) => {
    let output = ''
    child.stderr.on('data', piece => {
      output += piece
      const found = output.match(/WebDriver BiDi listening on (\S+)\n/)
      if (found) resolve(found[1])
    })
    child.on('error', reject).on('exit', () => reject(new Error(`Firefox has exited: ${output}`)))
  })
}

// `said` gets the errors of pages, and what they write on their consoles.
export async function openFirefox() {
  const home = mkdtempSync(join(tmpdir(), 'firefox-'))
  writeFileSync(`${home}/user.js`, Object.entries(PREFERENCES).map(([name, value]) => `user_pref("${name}", ${value});\n`).join(''))
  const child = spawn('firefox-esr', ['--headless', '--no-remote', '--profile', home, '--remote-debugging-port', '0'],
    { stdio: ['ignore', 'ignore', 'pipe'], env: { ...process.env, HOME: home } })
  process.on('exit', () => child.kill('SIGKILL')) // after a failure
  const socket = new WebSocket(`${await addressOf(child)}/session`), waiting = new Map(), said = []
  let number = 0

  socket.addEventListener('message', ({ data }) => {
    const { id, type, method, params, result, message } = JSON.parse(data)
    if (method === 'log.entryAdded') said.push(params.text)
    else if (type === 'error') waiting.get(id).reject(new Error(message))
    else waiting.get(id).resolve(result)
  })

  function send(method, params = {}) {
    socket.send(JSON.stringify({ id: ++number, method, params }))
    return new Promise((resolve, reject) => waiting.set(number, { resolve, reject }))
  }

  await once(socket, 'open')
  await send('session.new', { capabilities: {} })
  await send('session.subscribe', { events: ['log.entryAdded'] })
  const { context } = await send('browsingContext.create', { type: 'tab' })

  // Takes an expression, and no statements. Its value travels as JSON, which is simpler than the protocol's own form.
  async function run(source) {
    const expression = `Promise.resolve(${source}).then(JSON.stringify)`
    const { result, exceptionDetails } = await send('script.evaluate', { expression, target: { context }, awaitPromise: true })
    if (exceptionDetails) throw new Error(exceptionDetails.text)
    return result.value && JSON.parse(result.value)
  }

  const perform = (type, ...actions) => send('input.performActions', { context, actions: [{ type, id: type, actions }] })

  const page = {
    run,
    until: expression => waitUntil(run, expression, said),
    go: url => send('browsingContext.navigate', { context, url, wait: 'complete' }),
    resize: (width, height) => send('browsingContext.setViewport', { context, viewport: { width, height } }),
    press: key => perform('key', ...['keyDown', 'keyUp'].map(type => ({ type, value: KEYS[key] ?? key }))),
    click: (x, y) => perform('pointer', { type: 'pointerMove', x, y }, { type: 'pointerDown', button: 0 }, { type: 'pointerUp', button: 0 }),
    shoot: async path => writeFileSync(path, (await send('browsingContext.captureScreenshot', { context })).data, 'base64'),
  }

  async function close() {
    await Promise.all([once(child, 'exit'), send('browser.close')])
    rmSync(home, { recursive: true, force: true, maxRetries: 20, retryDelay: 50 })
  }

  return { page, close, said }
}
