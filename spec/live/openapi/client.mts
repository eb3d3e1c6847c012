// Calls types.lua through the types that openapi-typescript generated from the node's document. tsc checks each call, and the node runs it.
import createClient from 'openapi-fetch'
import type { components, operations, paths } from './api.js'

declare const process: { argv: string[] }
const [, , baseUrl, token] = process.argv
const client = createClient<paths>({ baseUrl, headers: { Authorization: `Bearer ${token}` } })

async function expect(wanted: unknown, call: Promise<{ data?: unknown, error?: unknown }>): Promise<void> {
  const { data, error } = await call
  if (JSON.stringify(data) !== JSON.stringify(wanted)) throw new Error(`wanted ${JSON.stringify(wanted)}, got ${JSON.stringify(error ?? data)}`)
}

const scalars = { a: '007', b: 'äö', c: 2 ** 53, d: 2.5, e: false, f: 1500, h: 'true', i: true }
const received = ['007', 'äö', 2 ** 53, 2.5, false, 1500, 7, 'true', true]
await expect(received, client.POST('/v1/types/scalars', { body: scalars }))
await expect(received, client.POST('/v1/types/get_scalars', { body: scalars }))
await expect(received, client.GET('/v1/types/get_scalars', { params: { query: scalars, header: { 'Tidelock-Read': 'stale' } } }))

for (const b of [{ x: [1] }, [1, 'two'], 3, true, '"a string"']) {
  const body = { a: { y: 1 }, b, c: { city: 'Rome' }, d: [1], e: [{ n: 1 }] }
  const parsed = typeof b === 'string' ? JSON.parse(b) : b
  await expect([body.a, parsed, body.c, [1], body.e], client.POST('/v1/types/values', { body }))
  await expect([body.a, parsed, body.c, [1], body.e], client.POST('/v1/types/get_values', { body }))
  const query = { a: 'word', b: JSON.stringify(parsed), c: JSON.stringify(body.c), d: '[1]', e: JSON.stringify(body.e) }
  await expect(['word', parsed, body.c, [1], body.e], client.GET('/v1/types/get_values', { params: { query } }))
}

// null stands for an optional argument or field that is not given.
await expect([...received.slice(0, 6), 7], client.POST('/v1/types/scalars', { body: { ...scalars, g: null, h: null, i: null } }))
await expect(['x'], client.POST('/v1/types/rest', { body: { a: 'x', b: null } }))
const place: components['schemas']['types.places'] = { city: 'Rome', zip: null }
await expect([1, 2, { city: 'Rome' }, [1], [{ n: 1 }]], client.POST('/v1/types/values', { body: { a: 1, b: 2, c: place, d: [1], e: [{ n: 1 }] } }))

await expect(['x', [1, 2], [3]], client.POST('/v1/types/rest', { body: { a: 'x', b: [[1, 2], [3]] } }))
await expect([{ a: 1 }, 2], client.POST('/v1/types/untyped_rest', { body: [{ a: 1 }, 2] }))
await expect([1, 'a'], client.POST('/v1/types/undeclared', { body: [1, 'a'] }))
await expect(['stale', [1]], client.GET('/v1/types/get_reserved', { params: { query: { args: '["stale",[1]]' } } }))
await expect([[{ $base64: '/w==' }]], client.POST('/v1/batch', { body: [['types.undeclared', [{ $base64: '/w==' }]]] }))
await expect('user', client.POST('/v1/user/role_add', { body: [] }))
await expect('user_role', client.POST('/v1/user_role/add', { body: [] }))
await expect(['anything'], client.POST('/v1/user_role_add/{name}', { params: { path: { name: 'anything' } }, body: [] }))

const places = (await client.POST('/v1/types/places', { body: { size: 'small' } })).data
const city: string | undefined = places?.it[0].city
await expect('Rome', Promise.resolve({ data: city }))
await expect('TOO_FAR', client.POST('/v1/types/places', { body: { size: 'large' } }).then(({ error }) => ({ data: error?.error.code })))

// More commands than a session stores answers for.
const session = (await client.POST('/v1/tidelock/session_open', { body: { ttl_ms: 600000 } })).data!
const AT_ONCE = 50, COMMANDS = 1050
const count = (seq: number, below: number) => client.POST('/v1/types/count',
  { body: {}, params: { header: { 'Tidelock-Session': session, 'Tidelock-Seq': seq, 'Tidelock-Done-Below': below, 'Tidelock-Timeout': 60000 } } })
for (let first = 1; first < COMMANDS; first += AT_ONCE) await Promise.all(Array.from({ length: AT_ONCE }, (_, i) => count(first + i, first)))
for (let again = 0; again < 2; again++) await expect(COMMANDS + 1, count(COMMANDS + 1, COMMANDS + 1))
for (const path of ['/v1/tidelock/session_keep', '/v1/tidelock/session_end'] as const)
  await expect(200, client.POST(path, { body: { session } }).then(({ response, error }) => ({ data: response.status, error })))
await expect('SESSION_EXPIRED', count(COMMANDS + 2, COMMANDS + 2).then(({ error }) => ({ data: error?.error.code })))

export type Ids = operations['user_role_add' | 'user_role_add_2' | 'user_role_add_3' | 'types_get_scalars_post_2']

export function refusedByTheCompiler(): void {
  // @ts-expect-error c is a number
  client.POST('/v1/types/scalars', { body: { ...scalars, c: '1' } })
  // @ts-expect-error c is required
  client.POST('/v1/types/scalars', { body: { ...scalars, c: null } })
  // @ts-expect-error the enum has no such word
  client.POST('/v1/types/places', { body: { size: 'huge' } })
  // @ts-expect-error the result has no such field
  places?.it[0].town
  // @ts-expect-error the session is required
  client.POST('/v1/types/count', { body: {} })
}
