// A play on the cores: the steps of a lesson (lua/tools/sim/scenario/record.lua), and from any of them on moves by hand. A step back makes all
// calls before it again. Each move by hand is a line of the scenario language, so `tidelock sim` can repeat a play.
// Nothing here needs a browser.

export const MOVES_MAX = 20000 // by hand, the clocks' included
const MESSAGES_SEEN = 20 // of each way
const STORY_LINES = 300
const BEATS_MAX = 14 // in which a step is shown

// Returns the lesson that only sets up a cluster.
export function freePlay(seed, nodes) {
  const ids = Array.from({ length: nodes }, (_, i) => i + 1)
  const options = { nodes, seed, election_timeout_ms: 1000, heartbeat_ms: 300, entry_bytes: 100, window_messages: 8, window_bytes: 100000,
    message_bytes_max: 10000, uncommitted_entries_max: 1000 }
  const source = [`# Free play in the lab, from seed ${seed}.`, `nodes ${nodes}`, `set seed ${seed}`, `set heartbeat ${options.heartbeat_ms}`]
  const calls = [['new', options], ...ids.map(id => ['set_disk', id, 1, 0, [1], 0]), ...ids.map(id => ['start', id, 1, false])]
  return { name: `seed_${seed}`, free: true, source, steps: [{ first: 1, last: source.length, code: '', text: '', calls }] }
}

export class Play {
  // unsafe: leaders commit entries of earlier terms by counting.
  constructor(core, lesson, unsafe = false) {
    Object.assign(this, { core, lesson, unsafe, moves: lesson.steps, left: undefined }) // left: the last step before the moves by hand
    this.seek(0)
  }

  get view() {
    return this.seen ??= this.core.view(MESSAGES_SEEN)
  }

  get isFull() {
    return this.at - (this.left ?? this.at) >= MOVES_MAX
  }

  tell(line) {
    this.story.push({ ...line, move: this.at })
    if (this.story.length > 2 * STORY_LINES) this.story.splice(0, STORY_LINES)
  }

  call(call) {
    if (call[0] === 'say') return this.tell({ text: call[1] })
    const { result, said } = this.core.call(call)
    for (const line of said) this.tell({ node: parseInt(line), text: line.slice(line.indexOf(' ') + 1) })
    this.seen = undefined
    return result
  }

  // --- going back and forth ---

  // Goes to the state after a move. A step back into a lesson forgets the moves by hand; free play keeps them.
  seek(to) {
    if (to <= this.left && !this.lesson.free) Object.assign(this, { moves: this.lesson.steps, left: undefined })
    this.core.breakTheRule(this.unsafe)
    Object.assign(this, { at: 0, story: [], pending: [], before: undefined })
    for (const call of this.moves[0].calls) this.call(call)
    this.story = []
    const marked = this.moves.findLastIndex((move, i) => i <= to && !move.byClock)
    while (this.at < to) {
      this.begin(this.at + 1 === marked)
      this.finish()
    }
    this.core.arrived.clear()
  }

  // Begins the next move: its calls are pending. marked: `before` becomes the view before it.
  begin(marked = !this.moves[this.at + 1].byClock) {
    if (marked) this.before = this.view
    this.pending = [...this.moves[++this.at].calls].reverse()
  }

  finish() {
    while (this.pending.length > 0) this.call(this.pending.pop())
  }

  // Makes pending calls, up to one that takes a message which nobody has seen on its way yet.
  beat() {
    const known = this.core.sentCount, least = Math.floor(this.moves[this.at].calls.length / BEATS_MAX)
    for (let count = 0; this.pending.length > 0; count++) {
      const [name, from, to, place] = this.pending.at(-1)
      if (count > least && (name === 'deliver' || name === 'drop') && this.core.way(from, to)[place - 1]?.id > known) return
      this.call(this.pending.pop())
    }
  }

  // --- by hand ---

  // Adds a move in place of all later ones. work(call) makes its calls.
  move(code, work, byClock = false) {
    this.finish()
    if (this.isFull || this.core.ended) return
    if (this.left === undefined) Object.assign(this, { left: this.at, moves: this.moves.slice(0, this.at + 1) })
    if (!byClock) this.before = this.view
    const calls = []
    this.moves.length = ++this.at
    this.moves.push({ code, calls, byClock })
    const call = (...one) => {
      calls.push(one)
      return this.call(one)
    }
    if (!byClock) call('say', `> ${code}`)
    work(call)
  }

  // Does what the user asks for: an action of `actions`. If the lesson goes on with just that, it begins that step instead.
  act({ code, work }) {
    this.finish()
    if (this.left === undefined && this.moves[this.at + 1]?.code === code) this.begin()
    else this.move(code, work)
  }

  // --- the clocks ---

  // Returns when a message arrives if the clocks run: after 6 to 10 % of the election time-out, as the seed has it.
  dueOf({ id, sent }) {
    const { seed, election_timeout_ms: election } = this.core.options
    const mixed = Math.imul(Math.imul(seed + 1, 0x9e3779b1) ^ id, 0x85ebca6b) >>> 16
    return sent + Math.ceil(election * (0.06 + 0.04 * mixed / 0x10000))
  }

  soonestWake() {
    return Math.min(...Array.from({ length: this.core.options.nodes }, (_, i) => this.core.wakeIn(i + 1)))
  }

  // Returns what the clocks bring next: { at, and from, to if it is a message }. at is Infinity if nothing ever happens.
  nextEvent() {
    const { core } = this
    let next = { at: core.now + Math.max(1, this.soonestWake()) }
    for (let from = 1; from <= core.options.nodes; from++) {
      for (let to = 1; to <= core.options.nodes; to++) {
        const [oldest] = core.way(from, to)
        if (oldest && this.dueOf(oldest) < next.at) next = { at: this.dueOf(oldest), from, to }
      }
    }
    return next
  }

  // Lets time pass until `at`. No message arrives.
  advance(at) {
    if (at <= this.core.now) return
    this.move(`advance ${at - this.core.now}`, call => {
      while (this.core.now < at && !this.core.ended) call('pass', 0, Math.min(at - this.core.now, this.soonestWake()))
    }, true)
  }

  // Lets the next event happen, if it is due by `until`. Returns false if none did.
  tick(until = Number.MAX_SAFE_INTEGER) {
    this.finish()
    const { at, from, to } = this.nextEvent()
    if (at > until || this.isFull || this.core.ended) return false
    this.advance(at)
    if (!from) return true
    const offers = this.view.messages.find(one => one.from === from && one.to === to).type === 'InstallSnapshot'
    const byClock = ({ code, work }) => this.move(code, work, true)
    byClock(actions.deliver({ from, to, place: 1 }))
    if (offers && this.view.nodes[to - 1].offered) byClock(actions.install({ id: to }))
    return true
  }

  // Returns the play up to here as the text of a scenario.
  scenario() {
    const last = this.left ?? this.at
    const lines = this.lesson.source.slice(0, this.moves[last].last).filter(line => !/^\s*trace\s/.test(line)) // the lab shows all
    if (this.unsafe) lines.push('# The lab played this with the rule for entries of earlier terms off. tidelock sim keeps the rule.')
    return [...lines, ...this.moves.slice(last + 1, this.at + 1).map(move => move.code), ''].join('\n')
  }
}

const onWay = verb => ({ from, to, place }) =>
  ({ code: `${verb} ${from}->${to}${place > 1 ? ` #${place}` : ''}`, work: call => call(verb, from, to, place) })

const onLink = (verb, cut) => (a, b) => ({
  code: `${verb} ${a}-${b}`,
  work: call => {
    call('cut', a, b, cut)
    call('cut', b, a, cut)
  },
})

// What a user can do to a node or a message of the view, or to the link between two ids: { code: the line of a scenario, work }.
export const actions = {
  stop: ({ id }) => ({ code: `crash ${id}`, work: call => call('crash', id, 0) }),
  start: ({ id, base, last }) => ({ code: `restart ${id}`, work: call => call('start', id, Math.max(base, Math.min(1, last)), true) }),
  timeOut: ({ id, wakeIn }) => ({ code: `campaign ${id}`, work: call => call('pass', id, wakeIn) }),
  propose: ({ id }) => ({ code: `propose ${id}`, work: call => call('propose', id, 1) || call('say', `${id} refuses the proposal`) }),
  install: ({ id }) => ({ code: `install ${id}`, work: call => call('install', id, 0) }),
  holdDisk: ({ id }) => ({ code: `hold-disk ${id}`, work: call => call('hold_disk', id, true) }),
  releaseDisk: ({ id }) => ({ code: `release-disk ${id}`, work: call => call('hold_disk', id, false) }),
  releaseEntries: ({ id }) => ({ code: `release-entries ${id}`, work: call => call('hold_entries', id, false) }),
  unpark: ({ id }) => ({ code: `unpark ${id}`, work: call => call('park', id, 'able') }),
  deliver: onWay('deliver'),
  drop: onWay('drop'),
  duplicate: onWay('duplicate'),
  cut: onLink('cut', true),
  heal: onLink('heal', false),
}
