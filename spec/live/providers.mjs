// The shapes of common providers' tokens, signed here, at a real node: node providers.mjs BINARY FOLDER ADDRESS
// The shapes follow the providers' documentation. No token here comes from a provider.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { generateKeyPairSync, randomUUID, sign } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'

const [binary, folder, address] = process.argv.slice(2)
const groups = count => Array.from({ length: count }, () => randomUUID())
const nested = depth => depth === 0 ? 1 : depth % 2 ? [nested(depth - 1)] : { a: nested(depth - 1) }
const LOGOUT = { events: { 'http://schemas.openid.net/event/backchannel-logout': {} } }

// `role` is what the service sees. `accepted` and `refused` are changes to `claims`; a refusal comes with a part of its reason.
const PROVIDERS = {
  Keycloak: {
    options: '--audience shop.example --audience-claim azp --require typ=Bearer --role-claim resource_access.shop.example.roles',
    claims: { iss: 'https://id.example/realms/main', aud: 'account', azp: 'shop.example', typ: 'Bearer', realm_access: { roles: ['user'] },
      resource_access: { shop: { roles: ['other'] }, 'shop.example': { roles: ['staff'] } } },
    role: ['staff'],
    refused: [[{ azp: 'other', aud: 'shop.example' }, 'audience'], [{ typ: 'ID' }, 'required'], [{ typ: 'DPoP' }, 'required'],
      [{ typ: 'Logout', ...LOGOUT }, 'logout']],
  },
  Auth0: {
    options: '--audience API_ID --role-claim https://shop.example/app.roles',
    claims: { iss: 'https://shop.auth0.example/', sub: 'auth0|17', aud: ['API_ID', 'https://shop.auth0.example/userinfo'],
      'https://shop.example/app': { roles: ['staff'] } },
    role: ['staff'],
    accepted: [{ 'https://shop.example/app': undefined, 'https://shop.example/app.roles': ['staff'] }],
    refused: [[{ aud: ['https://shop.auth0.example/userinfo'] }, 'audience'], [LOGOUT, 'logout'],
      [{ header: { typ: 'logout+jwt' } }, 'logout']],
  },
  Entra: {
    options: '--audience CLIENT_ID --role-claim groups --roles GROUP_ID,OTHER_ID',
    claims: { iss: 'https://entra.example/tenant/v2.0', aud: 'CLIENT_ID', ver: '2.0', tid: randomUUID(), oid: randomUUID(), uti: 'x'.repeat(600),
      groups: [...groups(120), 'GROUP_ID', 'GROUP', ...groups(78)] },
    role: ['GROUP_ID'],
    command: 'enter',
    refused: [[{ groups: Array(200).fill('GROUP_ID') }, '--roles']],
  },
  Google: {
    options: '--audience WEB_ID --audience MOBILE_ID --require hd=shop.example',
    claims: { iss: 'https://google.example', aud: 'WEB_ID', hd: 'shop.example', email_verified: true },
    accepted: [{ aud: 'MOBILE_ID' }],
    refused: [[{ aud: 'WEB_ID MOBILE_ID' }, 'audience'], [{ aud: 'WEB' }, 'audience'], [{ aud: '' }, 'audience'],
      [{ hd: undefined }, 'required']],
  },
  Firebase: {
    options: '--audience PROJECT_ID --refuse firebase.sign_in_provider=anonymous --claims role',
    claims: { iss: 'https://firebase.example/PROJECT_ID', aud: 'PROJECT_ID', firebase: { identities: {}, sign_in_provider: 'password' },
      role: 'staff' },
    role: 'staff',
    refused: [[{ firebase: { identities: {}, sign_in_provider: 'anonymous' } }, 'refused one']],
  },
  Cognito: {
    options: '--audience CLIENT_ID --audience-claim client_id --require token_use=access --role-claim cognito:groups',
    claims: { iss: 'https://cognito.example/pool', client_id: 'CLIENT_ID', token_use: 'access', 'cognito:groups': ['staff', 'unnamed'] },
    role: ['staff', 'unnamed'],
    refused: [[{ token_use: 'id' }, 'required'], [{ client_id: undefined }, 'audience']],
  },
  Supabase: {
    options: '--audience authenticated --require is_anonymous=false --role-claim app_metadata.role',
    claims: { iss: 'https://supabase.example/auth/v1', aud: 'authenticated', role: 'authenticated', is_anonymous: false,
      amr: [{ method: 'password', timestamp: 1 }], app_metadata: { role: 'staff' } },
    role: 'staff',
    accepted: [[null], 2 ** 60, 1e300, '\ud83d', '\ude00\ud83d\u0001', { $base64: 1 }, { $map: [1] }, nested(80)]
      .map(one => ({ user_metadata: { one } })),
    refused: [[{ is_anonymous: true }, 'required'], [{ sub: 'ann\ud83d' }, 'subject']],
  },
  Clerk: {
    options: '--audience https://shop.example --audience-claim azp --refuse sts=pending --claims role',
    claims: { iss: 'https://clerk.shop.example', azp: 'https://shop.example', v: 2, fva: [7, -1],
      o: { id: 'org_1', rol: 'admin' }, role: 'staff' },
    role: 'staff',
    accepted: [{ sts: 'active' }],
    refused: [[{ azp: undefined }, 'audience'], [{ azp: 'https://other.example' }, 'audience'], [{ sts: 'pending' }, 'refused one']],
  },
}

const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
writeFileSync(`${folder}/jwks.json`, JSON.stringify({ keys: [{ ...publicKey.export({ format: 'jwk' }), kid: 'k' }] }))
const manual = readFileSync('lua/help/users.md', 'utf8').split('\n')

async function call(name, { header, ...claims }) {
  const text = [{ alg: 'RS256', typ: 'JWT', kid: 'k', ...header }, { sub: 'ann', exp: Math.ceil(Date.now() / 1000) + 3600, ...claims }]
    .map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
  const authorization = `Bearer ${text}.${sign('sha256', Buffer.from(text), privateKey).toString('base64url')}`
  const headers = { authorization, 'content-type': 'application/json' }
  return (await fetch(`http://${address}/v1/app/${name}`, { method: 'POST', headers, body: '[]' })).json()
}

for (const [name, { options, claims, role, command = role ? 'staff' : 'enter', accepted = [], refused }] of Object.entries(PROVIDERS)) {
  assert.ok(manual.some(line => line.startsWith(`| ${name}`) && line.includes(`\`${options}\``)), `the manual has other options for ${name}`)
  execFileSync(binary, ['users', 'trust', '--issuer', claims.iss, '--keys', `${folder}/jwks.json`, '--to', address, '--timeout', '60000',
    ...options.split(' ')], { stdio: 'pipe' })
  const wanted = { user: `${claims.iss}|${claims.sub ?? 'ann'}`, claims: role ? { role } : {} }
  for (const change of [{}, ...accepted]) assert.deepEqual(await call(command, { ...claims, ...change }), wanted)
  for (const [change, why] of refused) assert.match(JSON.stringify(await call(command, { ...claims, ...change })), RegExp(`DENIED.*${why}`))
}
