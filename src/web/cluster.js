// Shows who leads, the members, and this node.
import { Chart } from './chart.js'
import { make, setText } from './dom.js'

const $ = id => document.getElementById(id)
const number = value => value.toLocaleString('en')
const count = (value, what) => `${number(value)} ${what}${value === 1 ? '' : 's'}`
const rows = new Map() // of the table of members, by id
const chart = new Chart($('chart'), 'Entries a second')
const ADVICE = 'Start the nodes that are down; if all are running, run tidelock doctor.'
let last // what the node said last, and when

function headlineOf(status) {
  const missing = status.members.filter(member => !member.linked && member.id !== status.id).map(member => member.id)
  if (status.parked_at > 0) return ['bad', `Node ${status.id} is parked: it applies no entries and answers nothing.`]
  if (status.leader === 0) return ['bad', `No node leads, as far as node ${status.id} knows. Commands wait for a leader. ${ADVICE}`]
  if (status.down_for === 'disk') return ['bad', `The disk of node ${status.id} hangs, so it stores no entries.`]
  const leads = `Node ${status.leader} leads in term ${status.term}.`
  if (missing.length > 0) return ['bad', `${leads} Node ${status.id} does not reach node ${missing.join(' and ')}. ${ADVICE}`]
  const members = status.members.length
  return ['good', `${leads} ${members === 1 ? 'It is the only member.' : `All ${members} members are connected.`}`]
}

function showHeadline([mark, text]) {
  $('headline').className = mark
  setText($('headline'), text)
}

function roleOf(member, status) {
  if (member.id === status.leader) return '◆ leader'
  return member.voter ? '○ follower' : '△ learner'
}

// How many entries a member lacks. The leader knows it once the member has acknowledged an entry; the others know what it has told them.
function lagOf(member, status, facts) {
  if (member.id === status.id) return number(status.commit - status.applied)
  if (status.role === 'leader') return member.match > 0 ? number(Math.max(0, status.last - member.match)) : '?'
  return member.linked && facts?.silent_ms === 0 ? number(facts.lag) : '?'
}

function stateOf(member, status, facts) {
  const own = member.id === status.id
  if (own ? status.parked_at > 0 : facts?.parked) return '✕ parked'
  if (own ? status.agreed.differs : status.agreed.others.includes(member.id)) return '✕ differs'
  if (own) return status.down_for === 'disk' ? '✕ disk hangs' : '✓ this node'
  if (member.linked && member.down_ms > 0) return '✕ down'
  return member.linked ? '✓ connected' : '✕ not reached'
}

function rowOf(member) {
  if (!rows.has(member.id)) rows.set(member.id, make('tr', {}, make('th', { scope: 'row' }), make('td'), make('td'), make('td')))
  return rows.get(member.id)
}

// Another member's address leads to its own page.
function showName(cell, member, own) {
  const title = member.address
  if (cell.title === title) return
  cell.title = title
  const address = own ? title : make('a', { href: `${location.protocol}//${title}/` }, title)
  cell.replaceChildren(make('b', {}, `${member.id}`), ' ', make('small', {}, address))
}

function showMembers(status, members) {
  const list = status.members.map(member => {
    const row = rowOf(member)
    const [name, role, lag, state] = row.children
    const facts = members.find(one => one.id === member.id)
    showName(name, member, member.id === status.id)
    setText(role, roleOf(member, status))
    role.className = member.id === status.leader ? 'leader' : ''
    setText(lag, lagOf(member, status, facts))
    setText(state, stateOf(member, status, facts))
    row.className = state.textContent.startsWith('✕') ? 'bad' : ''
    return row
  })
  if (list.length !== $('members').children.length || list.some(row => !row.isConnected)) $('members').replaceChildren(...list)
}

function comparisonOf({ differs, index }) {
  if (differs) return 'differs from the majority'
  return index > 0 ? `same as the majority at entry ${number(index)}` : 'not yet'
}

function snapshotOf({ index, bytes, age }) {
  if (index === 0) return 'none yet'
  const [size, unit] = [[86400000, 'day'], [3600000, 'hour'], [60000, 'minute']].find(([ms]) => age >= 2 * ms) ?? [1000, 'second']
  return `at entry ${number(index)}, ${count(bytes, 'byte')}${age > 0 ? `, ${count(Math.floor(age / size), unit)} old` : ''}`
}

// A default has no code, so its hash is zero. A node that has no state yet names neither.
function codeOf(hook) {
  if (!hook) return '?'
  return /^0*$/.test(hook.hash) ? hook.name : `${hook.name}, version ${hook.version}${hook.alarm ? ' (failed)' : ''}`
}

function factsOf(status) {
  const { agreed, snapshot, service: { format, policy } } = status
  return {
    Term: number(status.term),
    Entries: `${number(status.applied)} applied, ${number(status.commit)} committed`,
    Digest: status.digest,
    Compared: comparisonOf(agreed),
    State: `${count(status.service_rows, 'row')}, ${count(status.quota_bytes, 'byte')}`,
    Open: `${count(status.sessions, 'session')}, ${count(status.timers, 'timer')}`,
    Snapshot: snapshotOf(snapshot),
    Format: codeOf(format),
    Policy: codeOf(policy),
    Version: status.version,
  }
}

function showFacts(facts) {
  const list = $('facts')
  if (list.children.length === 0)
    for (const name of Object.keys(facts)) list.append(make('dt', {}, name), make('dd', { class: name.toLowerCase() }))
  Object.values(facts).forEach((text, i) => setText(list.children[2 * i + 1], text))
}

// Replaces the list only when it changes, so that a reader can select its text.
function showProblems({ problems, service }) {
  const items = problems.map(({ severity, message, advice }) =>
    make('li', { class: severity }, make('b', {}, severity), ` ${message} `, make('small', {}, advice)))
  const failed = service.migration?.failed
  if (failed) items.push(make('li', {}, `The last migration of ${failed.mount} failed and was undone: ${failed.code}: ${failed.message}`))
  if (items.map(item => item.textContent).join('') !== $('problems').textContent) $('problems').replaceChildren(...items)
}

export function showCluster(status, members) {
  const now = performance.now()
  if (last) chart.add(Math.max(0, status.applied - last.applied) * 1000 / (now - last.now))
  last = { applied: status.applied, now, id: status.id }
  document.body.classList.remove('silent')
  document.title = `${status.leader === 0 ? '✕ ' : ''}tidelock node ${status.id}`
  showHeadline(headlineOf(status))
  showProblems(status)
  setText($('node-title'), `Node ${status.id}`)
  showMembers(status, members)
  showFacts(factsOf(status))
}

export function showSilence(refusal) {
  document.body.classList.add('silent')
  document.title = '✕ tidelock'
  if (refusal?.code === 'DENIED') showHeadline(['bad', `The node denies access.${last ? ' Below is what it said last.' : ''}`])
  else showHeadline(['bad', last ? `Node ${last.id} does not answer. Below is what it said last; the other nodes have pages, too.`
    : `The node cannot report its status: it may be down, or the cluster may have no leader. ${ADVICE} (${refusal.message})`])
}
