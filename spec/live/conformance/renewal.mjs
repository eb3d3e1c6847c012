// Sends a query just after its login has expired, and gets the next login before the refusal arrives.
// node renewal.mjs CLIENT_MODULE ADDRESS MINT_COMMAND
import { execSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
const [client, address, mintCommand] = process.argv.slice(2)
const { connect } = await import(client)

const mint = seconds => execSync(`${mintCommand} ${seconds}`, { encoding: 'utf8' })

let resolveAnswer
let isFirstRenewal = true
const answer = new Promise(resolve => { resolveAnswer = resolve })

async function login(old) {
  if (!old) return mint(6)
  const token = mint(600)
  if (!isFirstRenewal) return token
  isFirstRenewal = false
  const { exp } = JSON.parse(Buffer.from(old.split('.')[1], 'base64url'))
  await sleep(Math.max(0, 1000 * exp - Date.now()))
  resolveAnswer(db.call('c.count', 'none'))
  await sleep(50)
  return token
}

const db = connect(address, { token: login, timeout: 60000, discover: false })
await db.call('c.count', 'none')
console.log(await answer)
await db.close()
