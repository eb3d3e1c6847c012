// Reads from the node's metrics how often each command was called there, and how long it took.
import { db, STALE } from './connection.js'

const LINE = /^tidelock_(requests_total|request_duration_seconds_sum)\{command="([^"]+)"(?:,result="(\w+)")?\} (\S+)$/gm

function sentence({ ok, refused, unknown, seconds }) {
  const calls = ok + refused + unknown
  if (calls === 0) return ''
  const each = 1000 * seconds / calls
  const parts = [`called ${calls} ${calls === 1 ? 'time' : 'times'}`, refused > 0 && `${refused} refused`, unknown > 0 && `${unknown} unknown`,
    `${each < 10 ? each.toFixed(1) : Math.round(each)} ms`]
  return parts.filter(Boolean).join(', ')
}

// Returns a text for each MOUNT.NAME that was called.
export async function readUsage() {
  const metrics = await db.call('tidelock.metrics', [], STALE)
  const found = new Map()
  for (const [, , name, result, value] of metrics.matchAll(LINE)) {
    if (!found.has(name)) found.set(name, { ok: 0, refused: 0, unknown: 0, seconds: 0 })
    found.get(name)[result ?? 'seconds'] = Number(value)
  }
  return new Map([...found].map(([name, counts]) => [name, sentence(counts)]))
}
