// Says what somebody has to look after, in the words of `tidelock status`.

const timeOf = ms => new Date(ms).toLocaleTimeString()

// Returns a list of sentences.
export function troublesOf(status) {
  const { removed, service, snapshot } = status
  const found = []
  if (status.parked_at > 0) found.push(`Parked at entry ${status.parked_at}: ${status.parked_why}`)
  if (status.agreed.differs) found.push('The state of this node is not the majority\'s.')
  if (status.holds_removed)
    found.push(`This node holds a removed file that it cannot put back (${removed.why}). Do not stop it, or the file is lost. ` +
      (removed.copy_fails ? 'Remove the cause of that error.' : 'Make room on its disk.'))
  if (removed.up_to > 0)
    found.push(`This node has no snapshot yet of removed files of its log, with entries up to ${removed.up_to}. ` +
      'Do not stop it until it has one.')
  if ((status.full || status.nearly_full) && !removed.copy_fails)
    found.push('The disk is nearly full: this node takes no more entries until there is space.')
  if (snapshot.failed) found.push(`The last snapshot failed: ${snapshot.failed}`)
  for (const member of status.members) if (member.complaint) found.push(`Node ${member.id}: ${member.complaint}`)
  for (const { at, entry, what, code, message } of service.failures ?? [])
    found.push(`At ${timeOf(at)}, entry ${entry}, ${what} failed: ${code}: ${message}`)
  for (const [mount, why] of Object.entries(service.refused ?? {})) found.push(`The code of ${mount} was refused: ${why}`)
  if (service.policy?.alarm) found.push(`The policy ${service.policy.name} failed: ${service.policy.alarm}`)
  const failed = service.migration?.failed
  if (failed) found.push(`The last migration of ${failed.mount} failed and was undone: ${failed.code}: ${failed.message}`)
  return found
}
