// Ten tabs, each with 50 live queries, increment a counter: tabs.mjs PAGE-URL PHASE-FILE [TOKEN]. in_browser.lua injects a fault and
// writes its name into the file. When every tab has made progress, this prints "ok NAME". The phase "end" checks the totals.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { openBrowser } from './browser.mjs'

const [url, phaseFile, token] = process.argv.slice(2)

// Runs in a tab. Live query n returns the counter plus n.
async function start(token) {
  const { connect } = await import(new URL('../client.js', location).href)
  const db = connect(undefined, { ...token && { token }, timeout: 50000, onState: state => { tab.connections += state === 'connected' } })
  const tab = window.tab = { db, successes: 0, unknowns: 0, connections: 0, faults: [], seen: Array(50).fill(-1), running: true }
  tab.seen.forEach((_, n) => db.tally.plus.live({ n }, sum => {
    if (sum - n <= tab.seen[n]) tab.faults.push(`query ${n} went from ${tab.seen[n]} to ${sum - n}`)
    tab.seen[n] = sum - n
  }, error => tab.faults.push(`query ${n}: ${error.code}: ${error.message}`)))
  tab.done = (async () => {
    while (tab.running) {
      try {
        const count = await db.tally.add()
        tab.successes++
        if (Math.min(...tab.seen) < count) tab.faults.push(`the write of ${count} returned while a query was at ${Math.min(...tab.seen)}`)
      } catch (error) {
        if (error.definite) tab.faults.push(`${error.code}: ${error.message}`)
        else tab.unknowns++
      }
      await new Promise(resolve => setTimeout(resolve, 20))
    }
  })()
}

const browser = await openBrowser()
const tabs = []
const inAll = expression => Promise.all(tabs.map(tab => tab.run(expression)))
const total = async name => (await inAll(`tab.${name}`)).reduce((a, b) => a + b)

await browser.step('opened', async () => {
  for (let i = 0; i < 10; i++) tabs.push(await browser.open(url))
  await inAll(`(${start})(${JSON.stringify(token)})`)
})

for (let last = ''; last !== 'end'; await sleep(50)) {
  const phase = readFileSync(phaseFile, 'utf8')
  if (phase === last || phase === '') continue
  last = phase
  await browser.step(phase, async () => {
    const before = await inAll('tab.successes')
    for (const [i, tab] of tabs.entries()) await tab.until(`tab.successes >= ${before[i] + 3}`)
  })
}

await browser.step('totals', async () => {
  await inAll('tab.running = false; tab.done')
  const count = await tabs[0].run('tab.db.tally.plus(0)')
  const [successes, unknowns, connections] = await Promise.all(['successes', 'unknowns', 'connections'].map(total))
  console.log(JSON.stringify({ count, successes, unknowns, connections }))
  assert(count >= successes && count <= successes + unknowns)
  assert(connections >= 30, 'the faults did not reach the tabs')
  for (const tab of tabs) await tab.until(`tab.seen.every(seen => seen >= ${count})`)
  assert.deepEqual((await inAll('tab.faults')).flat(), [])
})
await browser.close()
