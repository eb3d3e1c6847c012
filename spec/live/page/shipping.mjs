// Follows lua/help/shipping.md as it is printed, in the current directory: node shipping.mjs PAGE [SHOTS]. shipping.sh provides the machine.
import assert from 'node:assert/strict'
import { execSync, spawn } from 'node:child_process'
import { createSign, generateKeyPairSync } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import { openBrowser } from './browser.mjs'

const [manual, shots] = process.argv.slice(2)
const shell = spawn('bash', [], { stdio: ['pipe', 'pipe', 'inherit'] })
let printed = '', commands = 0
shell.stdout.setEncoding('utf8').on('data', text => { printed += text })
shell.stdin.write('exec 2>&1; set -m\n')

async function untilPrinted(pattern) {
  for (const end = Date.now() + 60000; !pattern.test(printed); await new Promise(resolve => setTimeout(resolve, 50)))
    assert(Date.now() < end, `never printed: ${pattern}\n${printed}`)
  return pattern.exec(printed)
}

// Types a line into the reader's shell, and returns what it has printed.
async function type(line) {
  const from = printed.length
  shell.stdin.write(`{ ${line}\n} < /dev/null; echo "command ${++commands} ended with $?"\n`)
  const [, status] = await untilPrinted(new RegExp(`command ${commands} ended with (\\d+)`))
  assert.equal(status, '0', `${line}\n${printed.slice(from)}`)
  return printed.slice(from)
}

function edit(block) {
  const [, path, above, code] = /^\S+ (\S+): insert above (?:the first )?"(.*)"(?: -->)?\n([^]*)/.exec(block)
  const text = readFileSync(path, 'utf8')
  assert(text.includes(`\n${above}\n`), `${path} has no line ${above}`)
  writeFileSync(path, text.replace(`\n${above}\n`, () => `\n${code}${above}\n`))
}

// The login provider.
const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
const keySet = JSON.stringify({ keys: [{ ...publicKey.export({ format: 'jwk' }), kid: 'one', alg: 'RS256' }] })
const pem = readFileSync('/etc/ssl/private/db.example.pem')
const provider = createServer({ key: pem, cert: pem }, (_, response) => response.end(keySet)).listen(443, '127.0.0.1')
function idToken(sub) {
  const signed = [{ alg: 'RS256', kid: 'one' }, { iss: 'https://login.example', aud: 'board', sub, exp: Math.floor(Date.now() / 1000) + 3600 }]
    .map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
  return `${signed}.${createSign('sha256').update(signed).sign(privateKey, 'base64url')}`
}

const browser = await openBrowser(shots)
const ann = await browser.open('about:blank'), bob = await browser.open('about:blank')
const links = {}
const shows = (page, text) => page.until(`document.body?.innerText.includes(${JSON.stringify(text)})`)
const showsPost = (page, text, author) => page.until(`document.getElementById('posts')?.textContent.split('\\n')
  .some(line => line.includes(${JSON.stringify(text)}) && line.includes(${JSON.stringify(author)}))`)

async function submit(page, form, text) {
  await page.until(`document.getElementById('${form}')?.onsubmit != null`)
  await page.run(`document.querySelector('#${form} input').select()`)
  await page.type(text)
  await page.press('Enter')
}

async function postBoth(text, issuer) {
  for (const [page, other, user] of [[ann, bob, 'ann'], [bob, ann, 'bob']]) {
    await shows(page, `Logged in as ${issuer}|${user}`)
    await submit(page, 'post', text)
    await showsPost(other, text, `${issuer}|${user}`)
  }
}

// What the reader does and sees at the end of a section.
const READER = {
  async 'Start a prototype'() {
    for (const [user, page] of Object.entries({ ann, bob })) {
      links[user] = new URL((await untilPrinted(new RegExp(`as ${user}: (\\S+)\\n`)))[1])
      await page.send('Page.navigate', { url: links[user].href })
      await shows(page, `Logged in as dev|${user}`)
    }
  },
  'Write the service': () => untilPrinted(/board deployed again/),
  'Write the page': () => postBoth('from the prototype', 'dev'),
  'Change the schema': () => shows(ann, '"likes":0'),
  'Trust a login provider': () => new Promise(resolve => provider.close(resolve)), // nginx needs its port
  async 'Put nginx in front'(url) {
    await ann.go(url)
    await submit(ann, 'login', links.ann.hash.split('=')[1])
    await shows(ann, 'issuer')
    await submit(ann, 'login', idToken('ann'))
    await showsPost(ann, 'from the prototype', 'dev|bob')
    await bob.send('Page.navigate', { url: `${url}#tidelock_dev_login=${idToken('eve')}` })
    await bob.until("document.getElementById('post')?.onsubmit != null && location.host === 'db.example'")
    assert.equal(await bob.run('location.hash + sessionStorage.length'), '0') // a valid credential in a link logs nobody in here
    await submit(bob, 'login', idToken('bob'))
    await postBoth('in production', 'https://login.example')
    for (const name of ['cluster.key', 'prototype.snapshot', 'board.lua'])
      assert.equal(await ann.run(`fetch('${name}').then(answer => answer.status)`), 404, name)
  },
  async 'Back up'() {
    const [, leader] = /node (\d) leads/.exec(await type('tidelock status'))
    execSync(`kill -9 $(cat node${leader}.pid)`)
    await postBoth('without the leader', 'https://login.example')
    assert.equal((await type('tidelock query board.posts')).match(/"author"/g).length, 6)
    assert.doesNotMatch(await type('git init -q && git add -A --dry-run'), /\.key|\.snapshot|data\d|\.dev/)
  },
  async 'Use Vite'(url) {
    await untilPrinted(/ready in/)
    await ann.send('Page.navigate', { url: url + links.ann.hash })
    await shows(ann, 'Logged in as dev|ann')
    await showsPost(ann, 'from the prototype', 'dev|bob')
    await type('kill %?board.dev; wait %?board.dev; cd ..; tidelock dev board.lua --data .board.dev --http-files web/dist &')
    const [, built] = await untilPrinted(/Your page: (\S+\/index\.html)\n/)
    await bob.go(built)
    await showsPost(bob, 'from the prototype', 'dev|ann')
  },
}

const sections = readFileSync(manual, 'utf8').split('\n## ').slice(1)
assert.deepEqual(Object.keys(READER).filter(title => !sections.some(section => section.startsWith(`${title}\n`))), [])
for (const section of sections) {
  const title = section.slice(0, section.indexOf('\n'))
  await browser.step(title, async () => {
    for (const [, kind, block] of section.matchAll(/^```(\w+)\n([^]*?)^```/gm)) {
      if (kind === 'text') continue // a step that the board does not need
      if (kind !== 'sh') edit(block)
      else for (const n of block.startsWith('N=1 ') ? [1, 2, 3] : [1])
        for (const line of block.replace(/^N=1 /, `N=${n} `).trim().split('\n')) await type(line)
    }
    await READER[title]?.(/Open (http\S+?)[.,] /.exec(section)?.[1])
  }, ann, bob)
}
await browser.close()
process.exit(0)
