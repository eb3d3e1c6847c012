// How the JavaScript client encodes unusual values. For ../client_values_spec.lua; needs no node.
import assert from 'node:assert/strict'
import { encode } from '../../../src/web/client/values.js'

class Point { x = 1 }
const nested = (depth, value) => depth ? [nested(depth - 1, value)] : value
const changing = (...values) => ({ get a() { return values.shift() } })
const bytes = () => Object.assign(Buffer.from([0, 255, 0]).subarray(1, 2), { toJSON: () => assert.fail('this is slow') })
const cycle = {}
cycle.left = cycle.right = cycle

const WRITTEN = [
  [() => ({ a: undefined, b: [undefined, -0, 'é\ud800'], c: Array(1), d: null }), '{"b":[null,0,"é\\ud800"],"c":[null],"d":null}'],
  [() => ({ a() {}, b: [Symbol('b')] }), '{"b":[null]}'],
  [() => JSON.parse('{"__proto__":{"a":[1]}}'), '{"__proto__":{"a":[1]}}'],
  [() => Object.freeze({ a: Object.freeze([bytes()]) }), '{"a":[{"$base64":"/w=="}]}'],
  [() => new Map([[Buffer.of(255), 1]]), '{"$map":[[{"$base64":"/w=="},1]]}'],
  [() => [{ $base64: '/w==' }, { $map: 1 }, { $map: 1, a: 2 }], '[{"$map":[["$base64","/w=="]]},{"$map":[["$map",1]]},{"$map":1,"a":2}]'],
  [() => ({ a: { toJSON: key => [key, Uint8Array.of(255)] } }), '{"a":["a",{"$base64":"/w=="}]}'],
  [() => ({ a: { toJSON: () => Uint8Array.of(255) } }), '{"a":{"$base64":"/w=="}}'],
  [() => ({ $base64: '/w==', a: undefined, b() {} }), '{"$map":[["$base64","/w=="]]}'],
  [() => Object.assign([1], { toJSON: () => 2 }), '2'],
  [() => [new Point(), Object(1), JSON.rawJSON('9007199254740993'), new Proxy({ a: [1] }, {})], '[{"x":1},1,9007199254740993,{"a":[1]}]'],
  [() => changing(1, NaN, NaN), '{"a":1}'],
  [() => nested(100, Buffer.of(255)), `${'['.repeat(100)}{"$base64":"/w=="}${']'.repeat(100)}`],
]
const REFUSED = [
  [() => changing(NaN, 1, 1), /NaN has no JSON form/],
  [() => nested(100, Infinity), /Infinity has no JSON form/],
  [() => ({ a: new Set() }), /has no JSON form/],
  [() => ({ a: 1n }), /BigInt/],
  [function () { return arguments }, /type Arguments has no JSON form/],
  [() => ({ get a() { throw new Error('from the getter') } }), /from the getter/],
  [() => cycle, /circular/],
  [() => Object.assign([], { 2e9: 1 }), /Invalid string length/],
]

for (const other of [null, new Date(0)]) { // a date needs the replacer
  for (const [make, json] of WRITTEN) assert.equal(encode([other, make()]), `[${JSON.stringify(other)},${json}]`)
  for (const [make, message] of REFUSED) assert.throws(() => encode([other, make()]), { code: 'BAD_ARGS', message })
}
