// An operator browses rows and logs out, and no cluster gets another's token. logins.lua starts the clusters.
import assert from 'node:assert/strict'
import { openBrowser } from './browser.mjs'
import { openFirefox } from './firefox.mjs'

const [name, firstPort, secondPort, reader, browses, ofSecond, folder] = process.argv.slice(2)
const first = `http://127.0.0.1:${firstPort}/`, second = `http://127.0.0.1:${secondPort}/`
const browser = name === 'Firefox' ? await openFirefox() : await openBrowser()
const page = browser.page ?? await browser.open(first)

const shows = pattern => page.until(`${pattern}.test(document.body?.innerText)`)
const isLoggedOut = () => page.until(`/needs a token/.test(document.getElementById('token')?.innerText)
  && document.getElementById('logout').hidden && !/teal|plum/.test(document.body.textContent)`)
const refusedTokens = () => page.run(`fetch('metrics').then(answer => answer.text())
  .then(text => text.match(/^tidelock_refused_tokens_total (.*)/m)[1])`)

async function press(label) {
  await page.until(`(button => button && !button.focus())([...document.querySelectorAll('button')]
    .find(one => one.checkVisibility() && one.textContent.startsWith('${label}')))`)
  await page.press('Enter')
}

async function enter(token) {
  await page.until(`document.activeElement?.id === 'token-field' && (document.activeElement.value = '${token}')`)
  await page.press('Enter')
}

async function shoot(view) {
  for (const [width, height] of folder ? [[390, 844], [1280, 720]] : []) {
    await page.resize(width, height)
    for (const value of page.send ? ['dark', 'light'] : ['light']) {
      await page.send?.('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-color-scheme', value }] })
      await page.shoot(`${folder}/${view}-${name}-${width}-${value}.png`)
    }
  }
}

try {
  await page.go(first)
  await isLoggedOut()
  await enter(reader)
  await press('Run')
  await shows(/Rows need the role browse/)
  await page.until(`/needs the role write, which the token read/.test(document.getElementById('notable').innerText)`)
  assert.doesNotMatch(await page.run('document.body.textContent'), /teal/)
  await shoot('reader')

  await press('Use another token')
  await enter(browses)
  await shows(/teal/)
  await press('shop.secrets')
  await shows(/a map named secrets, need admin/)
  assert.doesNotMatch(await page.run('document.body.textContent'), /HIDDEN/)
  await press('shop.items')
  await shows(/teal/)
  await shoot('browsing')

  await page.go(second)
  await isLoggedOut()
  await enter(ofSecond)
  await shows(/plum/)
  assert.equal(await page.run('document.cookie'), '')
  await press('Log out')
  await isLoggedOut()
  await page.go(first)
  await shows(/teal/)
  await page.go(second)
  await isLoggedOut()

  await page.go(first)
  await shows(/teal/)
  console.log('replace the first cluster')
  await shows(/sand/)
  assert.equal(await page.run(`document.getElementById('logout').hidden`), true)
  assert.equal(await refusedTokens(), '0')

  if (page.send) { // Chromium refuses the storage in this way if its user blocks cookies
    const source = "Object.defineProperty(window, 'sessionStorage', { get() { throw new DOMException('Access is denied') } })"
    await page.send('Page.addScriptToEvaluateOnNewDocument', { source })
    await page.go(second)
    await enter(ofSecond)
    await shows(/allow it to store data/)
    await page.go(first)
    await shows(/sand/)
  }
} finally {
  await browser.close()
}
