// examples/seats.html with a real OpenID Connect provider on loopback: node oidc.mjs MODULES PROVIDER_PORT BINARY FOLDER ADDRESS
import { execFileSync } from 'node:child_process'
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { openBrowser } from './browser.mjs'

const [modules, port, binary, folder, address] = process.argv.slice(2)
const { default: Provider } = await import(`${modules}/node_modules/oidc-provider/lib/index.js`)
const issuer = `http://127.0.0.1:${port}`, url = `http://${address}/files/seats.html`
const groups = [...Array.from({ length: 199 }, () => randomUUID()), 'staff']

const provider = new Provider(issuer, {
  clients: [{ client_id: 'seats', token_endpoint_auth_method: 'none', redirect_uris: [url] }],
  jwks: { keys: [generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' })] },
  cookies: { keys: [randomUUID()] },
  claims: { openid: ['sub', 'groups'] },
  findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, groups }) }),
  clientBasedCORS: (_, origin) => origin === `http://${address}`,
  features: { devInteractions: { enabled: false } }, // those pages load a font from the internet
})

// Stands for the provider's login form: ann logs in, and consents.
async function interact(request, response) {
  const grant = new provider.Grant({ accountId: 'ann', clientId: 'seats' })
  grant.addOIDCScope('openid')
  await provider.interactionFinished(request, response, { login: { accountId: 'ann' }, consent: { grantId: await grant.save() } })
}

const serve = provider.callback()
const server = createServer((request, response) => (request.url.startsWith('/interaction/') ? interact : serve)(request, response))
await new Promise(resolve => server.listen(port, '127.0.0.1', resolve))

const { jwks_uri } = await (await fetch(`${issuer}/.well-known/openid-configuration`)).json()
writeFileSync(`${folder}/jwks.json`, await (await fetch(jwks_uri)).text())
execFileSync(binary, ['users', 'trust', '--issuer', issuer, '--audience', 'seats', '--role-claim', 'groups', '--keys', `${folder}/jwks.json`,
  '--roles', 'staff', '--to', address, '--timeout', '60000'])

const browser = await openBrowser(), page = await browser.open(url)
const seat = number => `document.getElementById('plan')?.children[${number - 1}]`
const shows = (number, classes) => page.until(`${seat(number)}?.className === '${classes}'`)

await browser.step('a guest holds a seat, logs in with 200 groups, and still has it', async () => {
  await shows(7, 'free')
  await page.run(`${seat(7)}.click()`)
  await shows(7, 'held mine')
  await page.run('document.getElementById("login").click()')
  await page.until(`document.getElementById('user')?.textContent.includes('${issuer}|ann')`)
  await shows(7, 'held mine')
})

await browser.step('one of the groups is the role that frees a seat', async () => {
  execFileSync(binary, ['call', 'seats.hold', '8', '--to', address], { env: { TIDELOCK_TOKEN: await newGuest() } })
  await shows(8, 'held')
  await page.run(`${seat(8)}.click()`)
  await shows(8, 'free')
})

await browser.close()
process.exit(0)

async function newGuest() {
  const answer = await fetch(`http://${address}/v1/guest`, { method: 'POST', headers: { 'content-type': 'application/json' }, body: '[]' })
  return (await answer.json()).token
}
