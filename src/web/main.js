// Starts the page. Every second each part gets what the node says of itself.
import { showCluster, showSilence } from './cluster.js'
import { showData, showDataSilence } from './data.js'
import { showDeployError } from './deploy_error.js'
import { startEvents, offerMounts } from './events.js'
import { showNotable } from './notable.js'
import { pollNode } from './poll.js'
import { showServices } from './services.js'
import { askForToken } from './token.js'

startEvents(document.getElementById('events'))

let version // of the node when the page began

pollNode(async (status, members) => {
  version ??= status.version
  if (status.version !== version) location.reload() // the node was upgraded, and has another page
  showCluster(status, members)
  showDeployError(status.service.deploy_error)
  offerMounts(Object.keys(status.service.mounts ?? {}))
  await showServices(status)
  await showData(status)
  await showNotable()
}, refusal => {
  showDataSilence()
  if (refusal.code === 'DENIED') askForToken(refusal)
  else showSilence(refusal)
})
