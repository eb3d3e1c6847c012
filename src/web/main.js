// Starts the page. Every second each part gets what the node says of itself.
import { showCluster, showSilence } from './cluster.js'
import { db, login, setDoubt, STALE } from './connection.js'
import { showData } from './data.js'
import { showDecisions } from './decisions.js'
import { showDeployError } from './deploy_error.js'
import { startEvents, offerMounts } from './events.js'
import { showNotable } from './notable.js'
import { showServices } from './services.js'
import { showTasks } from './tasks.js'
import { showTimers } from './timers.js'
import { askForToken, logOut } from './token.js'

startEvents(document.getElementById('events'))
// A build without clang has neither the lab nor its lessons.
fetch('page/lessons.json').then(answer => { document.getElementById('lab').hidden = !answer.ok }, reportError)

let version // of the node when the page began
let round = new AbortController() // is aborted if the connection changes, because its answers then prove nothing

async function show(status, membership, signal) {
  version ??= status.version
  if (status.version !== version) location.reload() // the node was upgraded, and has another page
  showCluster(status, membership?.members ?? [])
  showDeployError(status.service.deploy_error)
  offerMounts(Object.keys(status.service.mounts ?? {}))
  for (const showPart of [showServices, showData, showTimers, showTasks, showNotable, () => showDecisions(membership)])
    if (!signal.aborted) await showPart(status)
}

function showFailure(refusal) {
  if (refusal.code === 'WRONG_CLUSTER' && login) return logOut()
  setDoubt(refusal.code === 'DENIED' ? 'the node denies access' : 'the node does not answer')
  showSilence(refusal)
  if (refusal.code === 'DENIED') askForToken(refusal)
}

// The page is live only after a whole round, so that no part still shows what it had before.
async function refresh(signal) {
  const members = db.call('tidelock.members', [], STALE).catch(() => undefined)
  const status = await db.call('tidelock.status', [], STALE).catch(refusal => signal.aborted || showFailure(refusal))
  const membership = await members
  if (signal.aborted || !status) return
  let doubt = status.leader === 0 || db.state !== 'connected' ? `node ${status.id} may be behind` : ''
  if (doubt) setDoubt(doubt)
  await show(status, membership, signal).catch(error => {
    doubt ||= 'a part could not be read'
    if (!error.definite) reportError(error) // it is not the node's refusal
  })
  if (!signal.aborted) setDoubt(doubt)
}

addEventListener('connectionchange', () => {
  round.abort()
  if (db.state !== 'connected' && version) showSilence()
})

for (;;) {
  round = new AbortController()
  const refreshed = document.hidden ? Promise.resolve() : refresh(round.signal)
  await new Promise(resolve => {
    round.signal.onabort = resolve
    refreshed.finally(() => setTimeout(resolve, 1000))
  })
}
