// Follows lua/help/shipping.md as it is printed, in the current directory: node shipping.mjs PAGE [SHOTS]. shipping.sh provides the machine.
import assert from 'node:assert/strict'
import { execSync, spawn } from 'node:child_process'
import { createSign, generateKeyPairSync } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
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
  const [, path, action, code] = /^(?:--|<!--) (\S+): (.*?)(?: -->)?\n([^]*)/.exec(block)
  const above = /^insert above "(.*)"$/.exec(action)?.[1]
  assert(above || action === 'a new file', action)
  writeFileSync(path, above ? readFileSync(path, 'utf8').replace(`\n${above}\n`, () => `\n${code}${above}\n`) : code)
}

// The login provider.
const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
writeFileSync('jwks.json', JSON.stringify({ keys: [{ ...publicKey.export({ format: 'jwk' }), kid: 'one', alg: 'RS256' }] }))
function idToken(sub) {
  const signed = [{ alg: 'RS256', kid: 'one' }, { iss: 'https://login.example', aud: 'board', sub, exp: Math.floor(Date.now() / 1000) + 3600 }]
    .map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
  return `${signed}.${createSign('sha256').update(signed).sign(privateKey, 'base64url')}`
}

const browser = await openBrowser(shots)
let page, devCredential
const shows = text => page.until(`document.getElementById('posts')?.textContent.includes(${JSON.stringify(text)})`)
async function submit(form, text) {
  await page.run(`document.querySelector('#${form} input').select()`)
  await page.type(text)
  await page.press('Enter')
}

async function logIn(token) {
  await submit('login', token)
  await page.until("document.querySelector('#login input').value === ''")
}

// What the reader does and sees at the end of a section.
const READER = {
  async 'Run both'(url) {
    await untilPrinted(/ready in/)
    devCredential = (await untilPrinted(/(eyJ\S+) +# dev/))[1]
    page = await browser.open(url)
    await submit('post', 'as a guest')
    await shows('log in with')
    await logIn(devCredential)
    await submit('post', 'from the prototype')
    await shows('dev|ann')
  },
  'Change the schema': () => shows('"likes":0'),
  async 'Put nginx in front'(url) {
    await page.go(url)
    await shows('from the prototype')
    await submit('login', devCredential)
    await shows('issuer')
    await logIn(idToken('bob'))
    await submit('post', 'in production')
    await shows('https://login.example|bob')
  },
  async 'Back up'() {
    const [, leader] = /node (\d) leads/.exec(await type('tidelock status'))
    execSync(`kill -9 $(cat node${leader}.pid)`)
    await submit('post', 'without the leader')
    await shows('without the leader')
    assert.equal((await type('tidelock query board.posts')).match(/"author"/g).length, 3)
    assert.doesNotMatch(await type('git init -q && git add -A --dry-run -- . ":!node_modules"'), /\.key|\.snapshot|data\d|\.dev/)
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
  }, ...page ? [page] : [])
}
await browser.close()
process.exit(0)
