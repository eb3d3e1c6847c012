// The same calls through npm's `redis` (RESP2 and RESP3) and `ioredis`: prints one JSON line each. node client.mjs PORT MODULES
import { createRequire } from 'node:module'
const [port, modules] = process.argv.slice(2)
const load = createRequire(modules + '/')
const say = (who, ...values) => console.log(who, JSON.stringify(values))
const fails = promise => promise.then(() => 'no error', error => error.message)
const about = seconds => Math.ceil(seconds / 10) * 10 // some seconds may have passed
const until = async condition => { while (!condition()) await new Promise(resolve => setTimeout(resolve, 5)) }

async function withRedis(protocol) {
  const { createClient } = load('redis')
  const who = 'redis' + protocol
  const client = createClient({ RESP: protocol, socket: { port, host: '127.0.0.1' } })
  await client.connect()
  say(who, await client.set('a', 'teal'), await client.get('a'), await client.get('none'), await client.mGet(['a', 'none']))
  say(who, await client.incr('n'), await client.exists(['a', 'n']), await client.ttl('a'), await client.expire('a', 100),
    about(await client.ttl('a')))
  say(who, await client.set('a', 'x', { NX: true }), await client.sendCommand(['KV.CAS', 'a', 'teal', 'blue']), await client.get('a'))
  say(who, await client.multi().set('m', '1').incr('m').get('m').get('none').del(['m', 'a', 'n']).exec())
  say(who, await fails(client.sendCommand(['KV.GET', 'none'])), await fails(client.sendCommand(['KV.NOTHING'])))
  const other = client.duplicate()
  const heard = []
  await other.connect()
  await other.subscribe('kv.expired', (message, channel) => heard.push([channel, JSON.parse(message).key]))
  await client.set('gone', '1', { PX: 20 })
  await until(() => heard.length > 0)
  await other.unsubscribe('kv.expired')
  say(who, heard, await other.ping())
  await other.close()
  await client.close()
}

async function withIoredis() {
  const Redis = load('ioredis')
  const client = new Redis({ port, host: '127.0.0.1' })
  const who = 'ioredis'
  say(who, await client.set('a', 'teal'), await client.get('a'), await client.get('none'), await client.mget('a', 'none'))
  say(who, await client.incr('n'), await client.exists('a', 'n'), await client.ttl('a'), await client.expire('a', 100),
    about(await client.ttl('a')))
  say(who, await client.set('a', 'x', 'NX'), await client.call('kv.cas', 'a', 'teal', 'blue'), await client.get('a'))
  say(who, (await client.multi().set('m', '1').incr('m').get('m').get('none').del('m', 'a', 'n').exec()).map(([, value]) => value))
  say(who, await fails(client.call('kv.get', 'none')), await fails(client.call('kv.nothing')))
  const other = client.duplicate()
  const heard = []
  other.on('message', (channel, message) => heard.push([channel, JSON.parse(message).key]))
  await other.subscribe('kv.expired')
  await client.set('gone', '1', 'PX', 20)
  await until(() => heard.length > 0)
  await other.unsubscribe('kv.expired')
  say(who, heard, await other.ping())
  await other.quit()
  await client.quit()
}

await withRedis(2)
await withRedis(3)
await withIoredis()
