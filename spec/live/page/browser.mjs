// Drives a headless Chromium over its DevTools protocol, through a pipe: no port, no library.
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const WAIT_MS = 60000

// Returns a browser without windows. `folder`: for pictures of each step, or undefined. `said` gets what pages write on their
// consoles, and their errors.
export async function openBrowser(folder) {
  const home = mkdtempSync(join(tmpdir(), 'chromium-'))
  const child = spawn('chromium', ['--headless=new', '--no-sandbox', '--disable-gpu', '--disable-dev-shm-usage', '--no-first-run',
    '--ignore-certificate-errors', // of a cluster's own key
    '--disable-background-networking', '--disable-component-update', '--disable-sync', '--remote-debugging-pipe', `--user-data-dir=${home}`],
  { stdio: ['ignore', 'ignore', 'ignore', 'pipe', 'pipe'] })
  const waiting = new Map(), said = []
  let number = 0, rest = ''

  function take(message) {
    const { method, params } = message
    if (waiting.has(message.id)) {
      const { resolve, reject } = waiting.get(message.id)
      waiting.delete(message.id)
      if (message.error) reject(new Error(message.error.message))
      else resolve(message.result)
    } else if (method === 'Runtime.exceptionThrown') {
      said.push(params.exceptionDetails.exception?.description ?? params.exceptionDetails.text)
    } else if (method === 'Runtime.consoleAPICalled') {
      said.push(params.args.map(one => one.value ?? one.description).join(' '))
    } else if (method === 'Log.entryAdded') {
      said.push(`${params.entry.text} ${params.entry.url ?? ''}`)
    }
  }

  child.stdio[4].setEncoding('utf8').on('data', piece => {
    const messages = (rest + piece).split('\0')
    rest = messages.pop()
    for (const text of messages) take(JSON.parse(text))
  })

  function send(method, params = {}, sessionId = undefined) {
    child.stdio[3].write(`${JSON.stringify({ id: ++number, method, params, sessionId })}\0`)
    return new Promise((resolve, reject) => waiting.set(number, { resolve, reject }))
  }

  // Opens a window, and waits until its page is there.
  async function open(url) {
    const { targetId } = await send('Target.createTarget', { url: 'about:blank', newWindow: true })
    const { sessionId } = await send('Target.attachToTarget', { targetId, flatten: true })
    const page = makePage((method, params) => send(method, params, sessionId), said)
    for (const part of ['Page', 'Runtime', 'Log']) await page.send(`${part}.enable`)
    await page.go(url)
    return page
  }

  // Does a step in these windows, and says how it went.
  async function step(what, work, ...pages) {
    try {
      await work()
      console.log(`ok ${what}`)
    } catch (error) {
      console.log(`FAILED ${what}`)
      await close()
      throw error
    }
    for (const [i, page] of folder ? pages.entries() : [])
      await page.shoot(`${folder}/${what.replaceAll(' ', '-')}${i > 0 ? `-${i + 1}` : ''}.png`)
  }

  // Its helpers write for a moment after it has ended.
  async function close() {
    const ended = new Promise(resolve => child.on('exit', resolve))
    send('Browser.close').catch(() => undefined)
    await ended
    rmSync(home, { recursive: true, force: true, maxRetries: 20, retryDelay: 50 })
  }

  return { open, step, close, said }
}

// Waits until an expression is true in the page of `run`, and returns its value.
export async function waitUntil(run, expression, said) {
  for (const end = Date.now() + WAIT_MS; Date.now() < end;) {
    // A navigation that is in progress can end the evaluation; the next attempt runs in the new page.
    const value = await run(expression).catch(error => { if (!/navigated or closed/.test(error.message)) throw error })
    if (value) return value
    await new Promise(resolve => setTimeout(resolve, 50))
  }
  throw new Error(`never true: ${expression}\n${await run('document.body.innerText')}\n${said.join('\n')}`)
}

function makePage(send, said) {
  // Evaluates an expression in the page, waits for it if it is a promise, and returns its value.
  async function run(expression) {
    const { result, exceptionDetails } = await send('Runtime.evaluate', { expression, awaitPromise: true, returnByValue: true })
    if (exceptionDetails) throw new Error(exceptionDetails.exception?.description ?? exceptionDetails.text)
    return result.value
  }

  const until = expression => waitUntil(run, expression, said)

  async function go(url) {
    await send('Page.navigate', { url })
    await until(`location.href === ${JSON.stringify(url)} && document.readyState === "complete"`)
  }

  // Presses a key, as a person does.
  async function press(key) {
    const code = { Enter: 13, Tab: 9, Escape: 27, PageUp: 33, End: 35, Home: 36, ArrowLeft: 37, ArrowUp: 38, ArrowRight: 39, ArrowDown: 40 }[key]
    for (const type of ['keyDown', 'keyUp'])
      await send('Input.dispatchKeyEvent', { type, key, code: key, windowsVirtualKeyCode: code, text: key === 'Enter' ? '\r' : undefined })
  }

  async function click(x, y) {
    for (const type of ['mouseMoved', 'mousePressed', 'mouseReleased'])
      await send('Input.dispatchMouseEvent', { type, x, y, button: type === 'mouseMoved' ? 'none' : 'left', clickCount: 1 })
  }

  return {
    send, run, until, go, press, click,
    resize: (width, height) => send('Emulation.setDeviceMetricsOverride', { width, height, deviceScaleFactor: 1, mobile: false }),
    type: text => send('Input.insertText', { text }),
    shoot: async path => writeFileSync(path, Buffer.from((await send('Page.captureScreenshot')).data, 'base64')),
  }
}
