// visitors.mjs: a guest and a logged-in user, while eight addresses use all that they can of one resource after another.
//
//   make bench-visitors       (or: node spec/bench/visitors.mjs TIDELOCK SECONDS [PART OF A PHASE'S NAME])
//
// Three nodes run behind examples/proxies/nginx.conf on loopback; only its addresses and the TLS towards visitors are changed. All
// traffic goes to the leader. The flood runs in a second process: this script again. The exit code is 1 if a phase misses the goal.
import { execFileSync, fork, spawn } from 'node:child_process'
import crypto from 'node:crypto'
import { once } from 'node:events'
import fs from 'node:fs'
import http from 'node:http'
import net from 'node:net'
import os from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'

const SPIN = 450000 // instructions: nearly all of user_budget
const SERVICE = `local function spin(ctx, n) for _ = 1, n do end return true end
return { name = 's', version = 1, state = { rows = 'map' },
  commands = {
    add = { allow = 'guests', args = 'n:int', run = function(ctx, n) ctx.db.rows:add('all', n) return ctx.db.rows:add(ctx.user, n) end },
    spin = { allow = 'guests', run = spin },
  },
  queries = {
    mine = { allow = 'guests', run = function(ctx) return ctx.db.rows:get(ctx.user) or 0 end },
    follow = { allow = 'guests', run = function(ctx, n) return ctx.user and spin(ctx, n) and ctx.db.rows:get 'all' ~= 0 end },
    still = { allow = 'guests', run = function(ctx, n) return ctx.user and n end },
  } }`

/** Sends one HTTP request through nginx, a GET if it has no body. Resolves to the answer's status and text. */
const ask = (port, localAddress, path, body, headers = {}) => new Promise(resolve => {
  const method = body ? 'POST' : 'GET'
  http.request({ host: '127.0.0.1', port, localAddress, method, path: `/db/${path}`, agent: false,
    headers: { 'content-type': 'application/json', ...headers } }, response => {
    let text = ''
    response.on('data', part => text += part).on('close', () => resolve({ status: response.statusCode, text }))
  }).on('error', () => resolve({ status: 0 })).end(body)
})

/** Opens a WebSocket through nginx. Node's own client cannot choose its address. Resolves to null if it is refused. */
const open = (port, localAddress, token) => new Promise(resolve => {
  const headers = { connection: 'upgrade', upgrade: 'websocket', 'sec-websocket-version': 13,
    'sec-websocket-key': crypto.randomBytes(16).toString('base64'), ...token && { authorization: `Bearer ${token}` } }
  http.get({ host: '127.0.0.1', port, localAddress, path: '/db/v1/socket', agent: false, headers })
    .on('error', () => resolve(null)).on('response', response => resolve(response.resume() && null))
    .on('upgrade', (_, socket, input) => {
      const waiting = new Map()
      let ids = 0
      const link = {
        heard() {},
        /** `args` is JSON text. Resolves to the error and the value. */
        call: (name, args = '[]', options = {}) => new Promise(resolve => {
          if (socket.destroyed) return resolve([{ code: 'closed' }])
          const text = Buffer.from(`[0,${++ids},"${name}",${args},${JSON.stringify(options)}]`), size = text.length
          const length = size < 126 ? [size] : size < 65536 ? [126, size >> 8, size] : [127, 0, 0, 0, 0, 0, size >> 16, size >> 8, size]
          waiting.set(ids, resolve)
          socket.write(Buffer.concat([Buffer.from([0x81, 0x80 | length[0], ...length.slice(1), 0, 0, 0, 0]), text]))
        }),
        close: () => socket.destroy(),
      }
      socket.setNoDelay().on('error', () => {}).on('close', () => waiting.forEach(resolve => resolve([{ code: 'closed' }])))
      socket.on('data', part => {
        for (input = Buffer.concat([input, part]); input.length >= 4;) {
          const start = input[1] < 126 ? 2 : 4, end = start + (start === 2 ? input[1] : input.readUInt16BE(2))
          if (input.length < end) break
          const message = input[0] === 0x81 ? JSON.parse(input.subarray(start, end)) : []
          if (message[0] === 1) waiting.get(message[1])?.(message.slice(2)), waiting.delete(message[1])
          if (message[0] === 2) link.heard()
          input = input.subarray(end)
        }
      })
      resolve(link)
    })
})

const LARGE = JSON.stringify(['x'.repeat(1e6)]), NESTED = JSON.stringify(Array(20000).fill([]))
let serial = 0
/** Each flooding address opens `sockets`, or as many as it gets, and keeps `depth` requests outstanding on each. */
const PHASES = {
  'none': { sockets: 0 },
  'sockets without a credential': { sockets: 40, anonymous: true, depth: 0 },
  'sockets of guests': { sockets: 40, depth: 1, send: link => sleep(1000).then(() => link.call('tidelock.ping')) },
  'parsing without a credential': { sockets: 32, anonymous: true, depth: 2, send: link => link.call('s.mine', NESTED) },
  'parsing of refused arguments': { sockets: 32, depth: 2, send: link => link.call('s.mine', NESTED) },
  'parsing of accepted arguments': { sockets: 32, depth: 2, send: link => link.call('s.mine', `[${NESTED}]`) },
  'HTTP requests': { sockets: 1, depth: 8, send: link => link.post('v1/s/add', '[1]') },
  'cheap commands': { sockets: 32, depth: 8, send: link => link.call('s.add', '[1]') },
  'expensive commands': { sockets: 32, depth: 8, send: link => link.call('s.spin', `[${SPIN}]`) },
  'waiting requests': { sockets: 32, depth: 8,
    send: link => link.call('tidelock.live', '["s.mine",[],"999999999-0000000000000001"]', { read: 'stale', timeout_ms: 600000 }) },
  'sessions': { sockets: 32, depth: 4, send: link => link.call('tidelock.session_open', '[60000]') },
  'live queries': { sockets: 32, depth: 4, send: link => link.call('tidelock.live', `["s.still",[${++serial}]]`) },
  'reruns of live queries': { sockets: 32, depth: 1, send: link => link.call('tidelock.live', `["s.follow",[${SPIN + ++serial % 9999}]]`) },
  'bytes of log': { sockets: 4, depth: 1, send: link => link.call('s.add', LARGE) },
}

/** Tells the parent when it has its sockets, floods until the parent answers, and then reports its counts. */
async function flood(port, number, { sockets, anonymous, depth, send }) {
  const counts = { sockets: 0, served: 0, refused: 0 }, links = []
  await Promise.all([1, 2, 3, 4, 5, 6, 7, 8].map(async host => {
    const address = `127.0.0.${8 * number + host + 10}` // new for each phase, so that no debt is carried over
    const tokens = [], first = await open(port, address)
    while (!anonymous && tokens.length < sockets) tokens.push((await first.call('tidelock.guest'))[1].token)
    first.close()
    for (let i = 0; i < sockets; i++) {
      const link = await open(port, address, tokens[i]), headers = { authorization: `Bearer ${tokens[i]}` }
      if (link) links.push({ ...link, post: async (path, body) => [(await ask(port, address, path, body, headers)).status !== 200] })
    }
  }))
  counts.sockets = links.length
  for (const link of links) for (let i = 0; i < depth; i++) (async () => {
    for (let error; error?.code !== 'closed'; counts[error ? 'refused' : 'served']++) [error] = await send(link)
  })()
  process.send('flooding')
  process.on('disconnect', () => process.exit()).on('message', () => process.send(counts, () => process.exit()))
}

/** Acts as a visitor: a write in a session until its live query shows it, and now and then a new socket and an HTTP request. */
async function visit(port, address, token, seconds) {
  const times = [], errors = []
  const timed = async action => {
    const began = performance.now(), [error, value] = await Promise.race([action(), sleep(10000, [{ code: 'no answer' }], { ref: false })])
    times.push(performance.now() - began)
    if (error) errors.push(error.code)
    return value
  }
  let link, session, seq = 0
  for (const ends = performance.now() + 1000 * seconds; performance.now() < ends; await sleep(10)) {
    if (seq % 20 === 0) {
      link?.close()
      link = await timed(() => open(port, address, token).then(link => [!link && { code: 'no socket' }, link]))
      if (!link) break
      await timed(() => link.call('tidelock.live', '["s.mine"]'))
      await timed(() => ask(port, address, 'v1/s/mine', null, { authorization: `Bearer ${token}` })
        .then(({ status }) => [status !== 200 && { code: status }]))
      session ??= await timed(() => link.call('tidelock.session_open', '[60000]'))
    }
    const heard = new Promise(resolve => link.heard = resolve)
    await timed(() => link.call('s.add', '[1]', { session, seq: ++seq, done_below: seq }).then(answer => answer[0] ? answer : heard.then(() => answer)))
  }
  await link?.call('tidelock.session_end', JSON.stringify([session]))
  link?.close()
  return { errors, times: times.sort((a, b) => a - b) }
}

async function freePort() {
  const server = net.createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address()
  await once(server.close(), 'close')
  return port
}

async function main(binary, seconds, only = '') {
  const folder = fs.mkdtempSync(`${os.tmpdir()}/visitors-`), children = []
  process.on('SIGINT', () => process.exit(130)).on('SIGTERM', () => process.exit(143)).on('exit', () => {
    for (const child of children) child.kill('SIGKILL')
    fs.rmSync(folder, { recursive: true, maxRetries: 5 })
  })
  const file = (name, text) => (fs.writeFileSync(`${folder}/${name}`, text), `${folder}/${name}`)
  const port = await freePort(), nodes = []
  while (nodes.length < 3) nodes.push(`127.0.0.1:${await freePort()}`)
  const key = `${folder}/key`, env = { PATH: `${process.env.PATH}:/usr/sbin`, TIDELOCK_TO: nodes.join(), TIDELOCK_CLUSTER_KEY: key }
  const cli = (...args) => execFileSync(binary, args, { env, encoding: 'utf8', stdio: 'pipe' })
  const run = (program, ...args) => children.push(spawn(program, args, { env, stdio: 'ignore' }))
  cli('key', 'new', key)
  file('cluster.crt', cli('key', 'cert', key))
  // The node's clients and the cluster's sessions are few, so that eight addresses can fill them.
  const service = file('s.lua', SERVICE)
  for (const i of nodes.keys()) execFileSync('sh', ['spec/support/founder.sh', binary, `${folder}/n${i}`])
  nodes.forEach((address, i) => run(binary, 'start', '--id', `${i + 1}`, '--data', `${folder}/n${i}`, '--listen', address, '--key', key,
    '--cluster', nodes.map((one, j) => `${j + 1}=${one}`).join(), '--machine', service, '--http-host', 'db.example', '--max-clients', '300'))
  cli('status', '--wait', '--timeout', '60000')
  cli('limits', 'sessions', '1000')
  const status = () => JSON.parse(cli('call', 'tidelock.status', '--json')).ok

  const { publicKey, privateKey } = crypto.generateKeyPairSync('rsa', { modulusLength: 2048 }), iss = 'https://login.example'
  cli('users', 'trust', '--issuer', iss, '--audience', 'bench', '--keys',
    file('jwks.json', JSON.stringify({ keys: [{ ...publicKey.export({ format: 'jwk' }), kid: 'k', alg: 'RS256' }] })))
  const signed = [{ alg: 'RS256', kid: 'k' }, { iss, aud: 'bench', sub: 'ann', exp: Math.floor(Date.now() / 1000) + 3600 }]
    .map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
  const user = `${signed}.${crypto.sign('sha256', Buffer.from(signed), privateKey).toString('base64url')}`

  const site = fs.readFileSync('examples/proxies/nginx.conf', 'utf8').replace(/10\.0\.0\.\d:7301/g, nodes[status().leader - 1])
    .replace(/listen .*;/, `listen 127.0.0.1:${port};`).replace(/^\s*ssl_certificate.*$/gm, '').replaceAll('/etc/tidelock', folder)
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(name => `${name}_temp_path ${folder}/${name};`).join(' ')
  run('nginx', '-e', `${folder}/nginx.log`, '-c', file('nginx.conf', `daemon off; master_process off; pid ${folder}/pid;
    events { worker_connections 768; } http { access_log off; ${temporary}\n${site} }`))
  let answer
  for (let tries = 0; (answer = await ask(port, '127.0.0.2', 'v1/guest', '[]')).status !== 200; await sleep(100))
    if (++tries > 100) throw new Error(`nginx does not serve: ${answer.status} ${answer.text}`)
  const guest = JSON.parse(answer.text).token

  console.log('| Flood | Sockets | Served/s | Refused/s | Guest: p50 ms | p99 | User: p50 ms | p99 | Their refusals | New terms |')
  console.log('|---|---|---|---|---|---|---|---|---|---|')
  let missed = false
  for (const [number, name] of Object.keys(PHASES).entries()) {
    if (!name.includes(only)) continue
    const { term } = status(), flooder = fork(process.argv[1], ['flood', port, number])
    children.push(flooder)
    await once(flooder, 'message')
    const began = performance.now()
    await sleep(1000) // the flood takes what it can before the others come
    const visits = await Promise.all([visit(port, '127.0.0.2', guest, seconds), visit(port, '127.0.0.3', user, seconds)])
    flooder.send('stop')
    const [counts] = await once(flooder, 'message'), took = (performance.now() - began) / 1000
    const latencies = visits.flatMap(({ times }) => [0.5, 0.99].map(part => times[Math.ceil(times.length * part) - 1]))
    const errors = visits.flatMap(({ errors }) => errors), terms = status().term - term
    missed ||= errors.length > 0 || terms > 0 || Math.max(...latencies) >= 100
    console.log(`| ${[name, counts.sockets, Math.round(counts.served / took), Math.round(counts.refused / took),
      ...latencies.map(ms => ms.toFixed(1)), [errors.length, ...new Set(errors)].join(' '), terms].join(' | ')} |`)
  }
  process.exit(missed ? 1 : 0)
}

const [first, second, third] = process.argv.slice(2)
await (first === 'flood' ? flood(+second, +third, Object.values(PHASES)[third]) : main(first, +second || 4, third))
