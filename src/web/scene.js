// Folds the lines of a recording into a scene: the state of the cluster after those lines, and the history that the timeline draws.
import { Callers } from './callers.js'
import { entries } from './lab_words.js'
import { Commands } from './logs.js'
import { Messages, sayRefusal } from './messages.js'
import { cellsOf, needsPanel } from './replica.js'

const NODES_MAX = 32, CLUSTERS_MAX = 32, HISTORY_MAX = 5000, SLOTS_MAX = 20000, OPEN_MAX = 10000
const REPAIRS = ['start', 'join', 'resume', 'heal', 'reconnect', 'deliver', 'release', 'release_entries', 'release_timeouts', 'release_disk']
/** @type {Record<string, string>} what a speaker can do by a click, as it reads afterwards */
const CLICKED = { kill: 'killed', start: 'started', pause: 'paused', resume: 'resumed', cut: 'cut the link between',
  reconnect: 'reconnected nodes', heal: 'repaired the network' }
const NOTES_MAX = 200
const TOGETHER_MS = 150 // a healthy follower hears of a commit with the next heartbeat at the latest
export const LISTED = 14 // events

let serial = 0 // orders the events of all clusters, whose clocks may differ

/** @typedef {{ at: number, kind: string, [field: string]: any }} Line */
/** @typedef {'ok' | 'refused' | 'unknown'} Outcome */
/** @typedef {{ from: number, to?: number, role: string, term?: number }} Span */
/** @typedef {{ at: number, sort: string, text: string, count: number, round: number, serial: number, gap?: boolean }} Event */
/**
 * @typedef {object} Node
 * @property {number} id
 * @property {boolean} [running] undefined until its first start
 * @property {boolean} [paused]
 * @property {boolean} [wasMember]
 * @property {string} [role] in Raft
 * @property {number} [term]
 * @property {number} [last]
 * @property {number} [commit]
 * @property {number} [snapshot]
 * @property {number} [unsynced] the first entry that is not on its disk; 0: none
 * @property {Line} [progress] the latest, with the terms and commands at the end of the log
 * @property {Line} [vote] in its term
 * @property {Line} [timer] the latest report of its election timer
 * @property {Line} [joint] the joint configuration that it has
 * @property {Map<number, Line>} answers by pin
 * @property {Set<number>} answered the pins that it has answered since its start
 * @property {Map<number, Map<string, import('./replica.js').Cell>>} cells of those answers
 * @property {Span[]} spans
 */

/** @param {unknown} value */
export const textOf = value => typeof value === 'string' ? value : JSON.stringify(value) ?? 'nil'

/** @template T @param {T[]} list @param {T} item @param {number} most */
function keep(list, item, most) {
  if (list.push(item) > most) list.shift()
}

export class Scene {
  /** @type {Line | undefined} */ cluster
  /** @type {Line | undefined} */ members
  /** @type {Line | undefined} */ pace
  /** @type {Line | undefined} */ prompt
  /** @type {Line | undefined} the text that the script has put up */ display
  /** @type {Node[]} */ nodes = []
  /** @type {number[][]} */ cut = []
  /** @type {number[][]} */ held = []
  /** @type {import('./faults.js').Mark[]} */ faults = []
  /** @type {Map<number, string>} labels by pin */ pins = new Map()
  /** @type {Set<number>} the pins that have a panel */ longPins = new Set()
  /** @type {Map<string, Event[]>} the latest of each sort */ events = new Map()
  round = 0 // what has happened in this round is new to the audience; a prompt ends it, or a step in a script without prompts
  hasPrompts = false
  /** @type {string[]} since the last step */ notes = []
  /** @type {string[]} the steps and notes since the last prompt, before the current step */ earlier = []
  /** @type {string[]} the notes on what the speaker has done since the last step or Next */ clicks = []
  prompted = false // since the last step
  /** @type {Map<number, Line>} requests without a reply */ open = new Map()
  /** @type {Map<number, Record<Outcome, number>>} outcomes by the start of a slot of time */ slots = new Map()
  /** @type {{ at: number, node?: number, sort: 'step' | 'fault' | 'change' | 'overwrite', text: string }[]} */ marks = []
  /** @type {{ at: number, ok: boolean, text: string } | undefined} */ verdict
  /** @type {Scene[]} this scene has the first cluster of a script, and the steps, notes and prompts of all */ clusters = [this]
  /** @type {Scene} the cluster on which the script has acted last */ active = this
  /** @type {Line[]} replies that are ahead of the logs */ early = []
  callers = new Callers()
  messages = new Messages()
  commands = new Commands()
  totals = { ok: 0, refused: 0, unknown: 0 }
  invitesClick = false // the prompt has announced a kill or a start
  isGuarded = false // clicks work only at prompts
  saves = false // the server offers what the presenter did as a script
  slotMs = 1
  step = ''
  /** @type {string[]} the parts that the step wants the audience to look at; none: all */ focus = []
  /** @type {number[]} of the slow steps whose functions run, the latest last */ speeds = []
  at = 0

  /** @param {number} id @returns {Node | undefined} */
  node(id) {
    while (id <= NODES_MAX && this.nodes.length < id)
      this.nodes.push({ id: this.nodes.length + 1, answers: new Map(), answered: new Set(), cells: new Map(), spans: [] })
    return this.nodes[id - 1]
  }

  /** Returns the word that describes a node: its role in Raft, unless something else matters more. @param {Node} node */
  roleOf({ id, running, paused, wasMember, role = 'follower' }) {
    const votes = this.joint?.flat().includes(id) || this.members?.voters.includes(id)
    const learns = !votes && this.members?.learners.includes(id), outside = this.members && !learns && !votes
    if (outside && wasMember && !(running && role === 'leader')) return 'removed'
    if (!running) return running === undefined ? 'not started' : 'down'
    if (paused) return role === 'leader' ? 'paused leader' : 'paused' // it still believes that it leads
    return role !== 'follower' ? role : learns ? 'learner' : outside ? 'joining' : role
  }

  /** Tells whether a node's answers are only the last that it gave. @param {Node} node */
  isStale(node) {
    return !node.running || this.roleOf(node) === 'removed'
  }

  /** Returns a prefix that names one of several clusters. @param {Scene} scene */
  labelOf(scene) {
    if (this.clusters.length === 1) return ''
    const title = scene.cluster?.title, isUnique = this.clusters.filter(one => one.cluster?.title === title).length === 1
    return title && isUnique ? `${textOf(title)}: ` : `cluster ${this.clusters.indexOf(scene) + 1}: `
  }

  /** The titles of all clusters. @returns {string | undefined} */
  get title() {
    const titles = this.clusters.flatMap(({ cluster }) => cluster?.title === undefined ? [] : textOf(cluster.title))
    return [...new Set(titles)].join(' · ') || undefined
  }

  nextRound() {
    this.clusters.forEach(one => one.round++)
  }

  /** The old and the new voters, while a running node has a joint configuration. @returns {number[][] | undefined} */
  get joint() {
    const line = this.nodes.find(node => node.joint)?.joint
    return line && [line.old, line.voters]
  }

  /** @param {number} from @param {number} to */
  isCut(from, to) {
    return this.cut.some(([a, b]) => a === from && b === to)
  }

  /** Adds a line of a further cluster, whose number it has. @param {Line} line */
  addToCluster({ cluster, ...line }) {
    if (line.kind === 'cluster' && cluster <= CLUSTERS_MAX) this.clusters[cluster - 1] = new Scene()
    const scene = this.clusters[cluster - 1]
    if (line.what === 'step' && scene) scene.hasPrompts = this.hasPrompts
    scene?.add(line)
    this.at = Math.max(this.at, line.at)
    if (['prompt', 'continued', 'step', 'step_end', 'note', 'display'].includes(line.what ?? line.kind)) this.add(line)
    if (scene && line.kind === 'script') this.active = scene
  }

  /** @param {Line} line */
  add(line) {
    if (line.by_hand && line.what in CLICKED) this.addClick(line)
    if (line.cluster > 1) return this.addToCluster(line)
    if (line.kind === 'reply' && this.isEarly(line) && this.early.length < OPEN_MAX) return void this.early.push(line)
    if (line.kind === 'script') this.active = this
    const node = this.node(line.node)
    this.at = Math.max(this.at, line.at)
    if (node) this.addToNode(node, line)
    if (line.kind !== 'reply') this.callers.add(line, this.open, this.round)
    this.messages.add(line)
    switch (line.kind) {
      case 'cluster': this.cluster = line; this.node(line.nodes); break
      case 'members': this.addMembers(line); break
      case 'deployed': this.addDeploy(line); break
      case 'hook': this.list(line, `hook hook-${textOf(line.what)}`, textOf(line.text)); break
      case 'display': this.display = line.text === undefined ? undefined : line; break
      case 'links': this.cut = Array.from(line.cut ?? []); break
      case 'held': this.held = Array.from(line.links ?? []); break
      case 'marks': this.faults = Array.from(line.marks ?? []); break
      case 'script': this.addScript(line); break
      case 'strike': this.mark(line, 'fault', textOf(line.fault) + (node ? `, node ${node.id}` : '')); break
      case 'request': if (this.open.size < OPEN_MAX) this.open.set(line.request, line); break
      case 'reply': this.addReply(line); break
      case 'progress': this.addEarly(this.early.findIndex(reply => this.isEarly(reply))); break
      case 'pin': this.pins.set(line.pin, textOf(line.label)); break
      case 'prompt': this.prompt = line; this.prompted = this.hasPrompts = true; break
      case 'invited': this.invitesClick = true; break
      case 'continued':
        this.notes = this.notes.filter(note => !this.clicks.includes(note)) // a guard may undo them now
        Object.assign(this, { prompt: undefined, invitesClick: false, clicks: [] })
        this.nextRound()
        break
      case 'step_end': this.speeds = this.speeds.filter((_, i) => i !== this.speeds.lastIndexOf(line.speed)); break
      case 'guarded': this.isGuarded = true; break
      case 'saving': this.saves = true; break
      case 'pace': this.pace = line; break
      case 'ended':
        this.addEarly()
        this.verdict = { at: line.at, ok: line.ok, text: textOf(line.text ?? '').split('\nstack traceback:')[0] }
        this.prompt = undefined
        break
      case 'failed': case 'broken': if (!node) this.verdict ??= { at: line.at, ok: false, text: textOf(line.what) }
    }
  }

  /** The kinds start, crash, fatal, refuse, write, commit, taken and installed are the simulator's. @param {Node} node @param {Line} line */
  addToNode(node, line) {
    switch (line.kind) {
      case 'start': Object.assign(node, { running: true, role: 'follower' }); break
      case 'state':
        if (node.running && node.role === 'leader' && line.role !== 'leader') {
          const reason = line.term > (node.term ?? Infinity) ? `: it has heard of term ${textOf(line.term)}` : ''
          this.mark(line, 'change', `node ${node.id} steps down${reason}`, 'role')
        }
        if (line.role !== node.role || line.term !== node.term) this.markElection(line)
        if (node.vote?.term !== line.term) node.vote = undefined
        Object.assign(node, { running: true, role: textOf(line.role), term: line.term })
        break
      case 'vote': case 'timer': node[line.kind] = line; return
      case 'joint': return this.addJoint(node, line)
      case 'stopped': case 'crash': case 'fatal': case 'refuse':
        Object.assign(node, { running: false, paused: false, timer: undefined, joint: undefined, answered: new Set() })
        break
      case 'script':
        if (line.what === 'pause' || line.what === 'resume') node.paused = line.what === 'pause'
        if (line.what === 'wipe') Object.assign(node, { term: undefined, vote: undefined, snapshot: 0, answers: new Map(), cells: new Map() })
        break
      case 'unsynced': node.unsynced = line.first; return
      case 'progress': Object.assign(node, { last: line.last, commit: line.commit, progress: line }); return this.commands.add(line)
      case 'overwritten': return this.mark(line, 'overwrite', `node ${node.id} overwrites ${entries(line.first, line.last)}`)
      case 'refusal':
        this.marks = this.marks.filter(mark => mark.text !== sayRefusal(line)) // a node that is cut off asks again and again
        return this.mark(line, 'change', sayRefusal(line))
      case 'write': node.last = line.last ?? node.last; return
      case 'commit': node.commit = line.index; return
      case 'shown': return this.addAnswer(node, line)
      case 'snapshot': case 'taken': case 'installed':
        node.snapshot = line.index
        return this.mark(line, 'change', `node ${node.id} ${line.installed || line.kind === 'installed' ? 'installs' : 'takes'} `
          + `a snapshot at ${line.index}${line.format ? ` in the format ${textOf(line.format)}` : ''}`, 'snapshot')
      default: return
    }
    this.addSpan(node, line.at)
  }

  /** A node that has not applied the service's deploy yet has no answer, which is no error. @param {Node} node @param {Line} line */
  addAnswer(node, line) {
    if (!node.answered.has(line.pin) && String(line.error).startsWith('UNKNOWN_COMMAND')) return void node.answers.delete(line.pin)
    node.answered.add(line.pin)
    // Without a prompt, a round can begin while a write is on its way to the followers. They get the marks of the node that had it first.
    const isSame = (/** @type {Line=} */ other) => other && line.at - other.at <= TOGETHER_MS && textOf(other.value) === textOf(line.value)
    const twin = this.hasPrompts ? undefined : this.nodes.find(one => isSame(one.answers.get(line.pin)))
    const round = twin?.answers.get(line.pin)?.round ?? this.round
    node.answers.set(line.pin, { ...line, round })
    node.cells.set(line.pin, cellsOf(node.cells.get(line.pin) ?? twin?.cells.get(line.pin), line, round))
    if (needsPanel(line)) this.longPins.add(line.pin)
  }

  /** A victory takes the place of its campaign, so only open and lost elections stay listed. @param {Line} line of kind `state` */
  markElection(line) {
    const campaign = `node ${line.node} campaigns in term ${line.term}`
    if (line.role === 'candidate') this.mark(line, 'change', campaign, 'role')
    if (line.role !== 'leader') return
    this.marks = this.marks.filter(mark => mark.text !== campaign)
    this.events.set('role', this.events.get('role')?.filter(event => event.text !== campaign) ?? [])
    this.mark(line, 'change', `node ${line.node} becomes leader in term ${line.term}`, 'role')
  }

  /** @param {Node} node @param {number} at */
  addSpan(node, at) {
    const role = this.roleOf(node), last = node.spans.at(-1)
    if (last?.role === role && last.term === node.term) return
    if (last) last.to = at
    keep(node.spans, { from: at, role, term: node.term }, HISTORY_MAX)
  }

  /** @param {Node} node @param {Line} line */
  addJoint(node, line) {
    const before = this.joint
    node.joint = Array.isArray(line.old) && Array.isArray(line.voters) ? line : undefined
    const after = this.joint
    if (!before && after) this.mark(line, 'change', `joint configuration: voters ${after.map(ids => ids.join(' ')).join(' and ')}`)
    if (before && !after) this.mark(line, 'change', `joint configuration ends: voters ${this.members?.voters.join(' ')}`)
    for (const one of this.nodes) this.addSpan(one, line.at)
  }

  /** @param {Line} line */
  addDeploy(line) {
    const mount = textOf(line.mount), hook = mount.match(/^\((.*)\)$/)?.[1]
    const what = hook && line.name ? `${hook} ${textOf(line.name)}` : mount
    this.mark(line, 'change', line.version === undefined ? `${what} removed` : `${what} version ${textOf(line.version)} deployed`, 'deploy')
  }

  /** @param {Line} line */
  addMembers(line) {
    const voters = Array.from(line.voters ?? []), learners = Array.from(line.learners ?? []) // an empty Lua table may arrive as {}
    if (this.members) this.mark(line, 'change', `voters ${voters.join(' ')}${learners.length > 0 ? `, learners ${learners.join(' ')}` : ''}`)
    this.members = { ...line, voters, learners }
    this.commands.addMembers(line.index, voters)
    for (const node of this.nodes) node.joint = undefined // a removed node may never hear that it is over
    for (const node of this.nodes) {
      node.wasMember ||= voters.includes(node.id) || learners.includes(node.id) && node.running !== undefined
      this.addSpan(node, line.at)
    }
  }

  /** @param {Line} line */
  addScript(line) {
    const text = textOf(line.text)
    if (line.what === 'restore') { // the new cluster uses the indexes after the snapshot again
      for (const node of this.nodes) node.unsynced = 0
      this.callers.refused = []
      this.commands.held.clear()
      this.commands.changes.clear()
    }
    if (line.what === 'note') return keep(this.notes, text, NOTES_MAX)
    if (line.what === 'step') {
      const earlier = this.prompted ? [] : [...this.earlier, this.step, ...this.notes].filter(Boolean).slice(-NOTES_MAX)
      const focus = Array.from(line.focus ?? [], textOf)
      Object.assign(this, { step: text, notes: [], clicks: [], earlier, prompted: false, focus })
      if (line.speed > 0) this.speeds.push(line.speed)
      if (!this.hasPrompts) this.nextRound()
    }
    const repairs = line.what === 'campaign' || REPAIRS.includes(line.what === 'worker' ? text.split(' ')[0] : line.what)
    const sort = line.what === 'step' ? 'step' : repairs ? 'change' : 'fault'
    this.mark(line, sort, line.by_hand ? `${text} (by hand)` : text, repairs ? 'repair' : sort)
  }

  /**
   * The script's words describe the cluster before the click, so they give way. Without a step, the caption says who leads now.
   * @param {Line} line
   */
  addClick({ what, text, cluster = 1 }) {
    if (!this.step && !this.prompt && this.notes.length === 0) return // nothing is being told, as on dev's page
    const label = this.labelOf(this.clusters[cluster - 1])
    keep(this.clicks, `${label}The speaker has ${textOf(text).replace(what, CLICKED[what])}`, NOTES_MAX)
    Object.assign(this, { step: '', earlier: [], notes: [...this.clicks] })
    this.prompt &&= { ...this.prompt, text: 'Next continues the script' }
  }

  /** Busy nodes report their logs only now and then, so a reply waits until the picture shows its entry as committed. @param {Line} reply */
  isEarly({ index }) {
    return this.cluster !== undefined && index > Math.max(0, ...this.nodes.map(node => node.commit ?? 0))
  }

  /** Adds the first `count` replies that have waited, or all of them. */
  addEarly(count = -1) {
    for (const reply of this.early.splice(0, count < 0 ? Infinity : count)) this.addReply(reply)
  }

  /** In a thinned recording, one reply stands for `count` of them. @param {Line} reply */
  addReply(reply) {
    const outcome = reply.ok ? 'ok' : reply.definite ? 'refused' : 'unknown', count = reply.count ?? 1
    if (reply.value?.message && !reply.ok) {
      const call = [reply.client, reply.name ?? 'a call'].filter(Boolean).map(textOf).join(': ')
      this.list(reply, 'failed-call', `${call} ${reply.definite ? 'fails' : 'has an unknown outcome'}: ${textOf(reply.value.message)}`)
    }
    this.callers.add(reply, this.open, this.round)
    this.open.delete(reply.request)
    this.totals[outcome] += count
    this.slot(reply.at)[outcome] += count
    if (this.slots.size <= SLOTS_MAX) return
    const finer = this.slots
    this.slots = new Map()
    this.slotMs *= 2
    for (const [at, { ok, refused, unknown }] of finer) {
      const slot = this.slot(at)
      Object.assign(slot, { ok: slot.ok + ok, refused: slot.refused + refused, unknown: slot.unknown + unknown })
    }
  }

  /** @param {number} at */
  slot(at) {
    const start = at - at % this.slotMs, slot = this.slots.get(start) ?? { ok: 0, refused: 0, unknown: 0 }
    this.slots.set(start, slot)
    return slot
  }

  /**
   * Adds to the timeline and to the events.
   * @param {Line} line @param {'step' | 'fault' | 'change' | 'overwrite'} sort @param {string} text @param {string} eventSort
   */
  mark({ at, node }, sort, text, eventSort = sort) {
    keep(this.marks, { at, node, sort, text }, HISTORY_MAX)
    if (sort !== 'step') this.list({ at }, eventSort, text)
  }

  /**
   * Adds an event, which absorbs an equal one of this round.
   * @param {{ at: number, count?: number }} line @param {string} sort @param {string} text
   */
  list({ at, count = 1 }, sort, text) {
    const group = sort === 'repair' ? 'fault' : sort // a fault must not stay listed without its repair
    const { round } = this, before = this.events.get(group) ?? []
    const same = before.find(event => event.text === text && event.round === round), events = before.filter(event => event !== same)
    if (events.length === LISTED) { // the oldest is forgotten, which leaves a gap before the next event of any sort
      const later = [...this.events.values()].flat().filter(event => event.serial > events[0].serial)
      later.reduce((a, b) => a.serial < b.serial ? a : b).gap = true
    }
    keep(events, { at, sort, text, round, count: count + (same?.count ?? 0), serial: serial++ }, LISTED)
    this.events.set(group, events)
  }

  /** Counts the requests that never got a reply as unknown, at the time when they began. Call it after the last line. */
  finish() {
    this.addEarly()
    for (const { at } of this.open.values()) this.slot(at).unknown++
    this.totals.unknown += this.open.size
    this.open.clear()
  }
}
