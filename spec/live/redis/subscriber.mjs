// Subscribes through npm's `redis` and `ioredis`, each in RESP2 and RESP3, and prints a line "CLIENT WHAT" for each thing that happens.
// The libraries alone reconnect and subscribe again. node subscriber.mjs PORT MODULES
import { createRequire } from 'node:module'
const [port, modules] = process.argv.slice(2)
const load = createRequire(modules + '/')
const say = (who, what) => console.log(who, what)

for (const protocol of [2, 3]) {
  const client = load('redis').createClient({ RESP: protocol, socket: { port, host: '127.0.0.1' } })
  client.on('error', () => {}).on('reconnecting', () => say('redis' + protocol, 'lost'))
  await client.connect()
  await client.subscribe('kv.expired', message => say('redis' + protocol, JSON.parse(message).key))

  const other = new (load('ioredis'))({ port, host: '127.0.0.1', protocol }) // without a listener, an error ends the process
  other.on('reconnecting', () => say('ioredis' + protocol, 'lost'))
  other.on('message', (_, message) => say('ioredis' + protocol, JSON.parse(message).key))
  await other.subscribe('kv.expired')
}
