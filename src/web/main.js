// Starts the page. Every second each part gets what the node says of itself.
import { showCluster, showSilence } from './cluster.js'
import { db, STALE } from './connection.js'
import { showData, showDataSilence } from './data.js'
import { showDecisions } from './decisions.js'
import { showDeployError } from './deploy_error.js'
import { startEvents, offerMounts } from './events.js'
import { showNotable } from './notable.js'
import { showServices } from './services.js'
import { showTasks } from './tasks.js'
import { showTimers } from './timers.js'
import { askForToken } from './token.js'

startEvents(document.getElementById('events'))
// A build without clang has neither the lab nor its lessons.
fetch('page/lessons.json').then(answer => { document.getElementById('lab').hidden = !answer.ok }, reportError)

let version // of the node when the page began

async function show(status, membership) {
  version ??= status.version
  if (status.version !== version) location.reload() // the node was upgraded, and has another page
  showCluster(status, membership?.members ?? [])
  showDeployError(status.service.deploy_error)
  offerMounts(Object.keys(status.service.mounts ?? {}))
  await showServices(status)
  await showData(status)
  await showTimers(status)
  await showTasks(status)
  await showNotable()
  await showDecisions(membership)
}

function showFailure(refusal) {
  showDataSilence()
  if (refusal.code === 'DENIED') askForToken(refusal)
  else showSilence(refusal)
}

async function refresh() {
  const membership = db.call('tidelock.members', [], STALE).catch(() => undefined)
  const status = await db.call('tidelock.status', [], STALE).catch(showFailure)
  if (status) await show(status, await membership)
}

for (;;) {
  if (!document.hidden) await refresh().catch(reportError)
  await new Promise(resolve => setTimeout(resolve, 1000))
}
