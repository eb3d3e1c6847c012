// examples/seats.html behind nginx, with a mock OpenID Connect provider: node seats.mjs PAGE_URL PROVIDER_PORT BINARY FOLDER ADDRESS [SHOTS]
import assert from 'node:assert/strict'
import { createHash, randomUUID } from 'node:crypto'
import { createServer } from 'node:http'
import { trust } from '../clients/issuer.mjs'
import { openBrowser } from './browser.mjs'

const [url, port, binary, folder, address, shots] = process.argv.slice(2)
const issuer = `http://127.0.0.1:${port}`, grants = new Map()
const newKey = () => trust(binary, folder, issuer, 'seats', '--to', address, '--cluster-key', `${folder}/key`)
let mint = newKey(), account, exchanges = 0, tamper = () => {}

const provider = createServer(async (request, response) => {
  const { pathname, searchParams: query } = new URL(request.url, issuer)
  const json = value => response.writeHead(200, { 'Access-Control-Allow-Origin': '*' }).end(JSON.stringify(value))
  if (pathname === '/authorize') {
    const answer = new URLSearchParams({ code: randomUUID(), state: query.get('state') })
    grants.set(answer.get('code'), query)
    tamper(answer)
    return response.writeHead(302, { Location: `${query.get('redirect_uri')}?${answer}` }).end()
  }
  if (pathname !== '/token') return json({ authorization_endpoint: `${issuer}/authorize`, token_endpoint: `${issuer}/token` })
  exchanges++
  let body = ''
  for await (const piece of request) body += piece
  const form = new URLSearchParams(body), grant = grants.get(form.get('code'))
  const valid = grant?.get('code_challenge') === createHash('sha256').update(form.get('code_verifier')).digest('base64url')
    && ['client_id', 'redirect_uri'].every(name => grant.get(name) === form.get(name))
  json(valid ? { id_token: mint(account) } : { error: 'invalid_grant' })
}).listen(port, '127.0.0.1')

const browser = await openBrowser(shots), guest = await browser.open(url), user = await browser.open(url)
const step = (what, work) => browser.step(what, work, guest, user)
const seat = number => `document.getElementById('plan').children[${number - 1}]`
const shows = (page, number, classes) => page.until(`${seat(number)}?.className === '${classes}'`)
const says = (page, id, text) => page.until(`document.getElementById('${id}')?.textContent.includes(${JSON.stringify(text)})`)
const click = (page, number) => page.run(`${seat(number)}.click()`)
const logIn = () => user.run('document.getElementById("login").click()')

await step('a guest holds a seat, and has it after a reload', async () => {
  await shows(guest, 7, 'free')
  await click(guest, 7)
  await shows(guest, 7, 'held mine')
  await guest.go(`${url}?again`)
  await shows(guest, 7, 'held mine')
})

await step('a login that the page did not start is refused', async () => {
  await user.send('Page.navigate', { url: `${url}?code=planted` })
  await says(user, 'note', 'did not start')
  await user.go(`${url}?again`)
  await shows(user, 1, 'free')
  tamper = answer => answer.set('state', 'another')
  await logIn()
  await says(user, 'note', 'did not start')
  await says(user, 'user', 'a guest')
  assert.equal(exchanges, 0)
  tamper = () => {}
})

await step('a user logs in, and the worker charges for a seat', async () => {
  account = { sub: '<b>ann</b>' }
  await logIn()
  await says(user, 'user', `${issuer}|<b>ann</b>`)
  assert.equal(await user.run('location.href'), url)
  await shows(user, 7, 'held mine') // both windows were the same guest
  await click(user, 8)
  await shows(user, 8, 'held mine')
  await click(user, 8)
  await shows(user, 8, 'sold mine')
  await shows(guest, 8, 'sold')
  await click(guest, 8)
  await says(guest, 'note', 'Only staff')
})

await step('a user whose key is retired becomes a guest', async () => {
  mint = newKey()
  await says(user, 'note', 'Log in again')
  await shows(user, 8, 'sold')
})

await step('staff frees a seat, and logs out', async () => {
  account = { sub: 'bob', role: 'staff' }
  await logIn()
  await says(user, 'user', '|bob')
  await shows(user, 8, 'sold')
  await click(user, 8)
  await shows(guest, 8, 'free')
  await user.run('document.getElementById("logout").click()')
  await says(user, 'user', 'a guest')
})

await browser.close()
provider.close()
