// Shows why the last deploy was refused, until a deploy of the same service succeeds.
import { setText } from './dom.js'

/** @type {(id: string) => any} */
const $ = id => document.getElementById(`deploy-${id}`)

/** @param {{ at: number, code: string, message: string, mount: string } | null | undefined} error `service.deploy_error` of a status */
export function showDeployError(error) {
  $('error').hidden = !error
  if (!error) return
  const [, file, line] = /([^\s:]+\.lua):(\d+):/.exec(error.message) ?? []
  setText($('title'), `The last deploy${error.mount && ` of ${error.mount}`} failed${file ? ` in ${file}, line ${line}` : ''}`)
  setText($('message'), `${error.code}: ${error.message}`)
  setText($('time'), `At ${new Date(error.at).toLocaleTimeString()}. The running code has not changed.`)
}
