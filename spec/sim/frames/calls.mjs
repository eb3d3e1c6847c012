// Checks that no frame of the viewer shows a call as successful before a log commits it. With `current`, also checks that the frames of
// prompts lack nothing. The arguments: a trace of record.lua, and optionally `current`.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { Scene } from '../../../src/web/scene.js'

const [path, current] = process.argv.slice(2), scene = new Scene()
const lines = readFileSync(path, 'utf8').trim().split('\n').map(text => JSON.parse(text))
let succeeded = 0, highest = 0, stops = 0
for (const line of lines) {
  scene.add(line)
  if (line.kind === 'reply' && line.ok) [succeeded, highest] = [succeeded + (line.count ?? 1), Math.max(highest, line.index)]
  const commit = Math.max(...scene.nodes.map(node => node.commit ?? 0)), where = `at ${line.at} ms`
  for (const call of scene.callers.calls) assert.ok(call.outcome !== 'ok' || call.index <= commit, `${where}, a call is ahead of the logs`)
  assert.ok(scene.callers.calls.every((call, i, all) => i === 0 || all[i - 1].at <= call.at), `${where}, the calls are out of order`)
  if (line.kind !== 'prompt' || !current) continue
  assert.ok(highest <= commit && scene.totals.ok === succeeded, `${where}, the logs are behind`)
  const last = scene.callers.calls.findLast(call => call.args?.[0] === 'k1')
  if (last) assert.ok(scene.nodes.some(node => node.answers.get(1)?.value >= last.args[1]), `${where}, the pins are behind`)
  stops++
}
assert.ok(scene.totals.ok > 20 && (!current || stops > 0), 'too little has happened')
console.log('no call is ahead')
