// Holds the lab's WebAssembly against the binary, without a browser. It takes core, modules and lessons from a running `tidelock lab`.
//
//   node spec/cli/lab/wasm.mjs CHECK URL FOLDER BINARY      CHECK: a name in `checks`; FOLDER: for files, and has those of native_states.lua
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import { buffer } from 'node:stream/consumers'

const [check, url, folder, binary] = process.argv.slice(2)
// fetch would cost more CPU time than most checks do.
const get = name => new Promise((resolve, reject) => http.get(new URL(name, url), resolve).on('error', reject)).then(buffer)
const getLesson = async name => JSON.parse(await get(`lessons/${name}.json`))

for (const name of ['lab_core', 'lab_play']) writeFileSync(`${folder}/${name}.mjs`, await get(`${name}.js`))
const { loadCore } = await import(`${folder}/lab_core.mjs`)
const { actions, freePlay, MOVES_MAX, Play } = await import(`${folder}/lab_play.mjs`)
const core = await loadCore(await get('lab.wasm'))
const lessons = JSON.parse(await get('lessons.json')).lessons.filter(one => !one.own)

const termsOf = ({ runs, last }) => runs.flatMap(([first, term], i) => Array((runs[i + 1]?.[0] ?? last + 1) - first).fill(term)).join(' ')

// Returns what native_states.lua writes.
function stateOf(view) {
  const nodes = view.nodes.map(({ role, term, voted, base, leader, commit, durable, waiting, wakeIn, ...log }) =>
    ({ role, term, voted, base, leader, commit, durable, waiting, wakeIn, log: termsOf(log) }))
  const messages = view.messages.map(({ id, sent, place, entries, ...fields }) => ({ ...fields, entries: entries?.join(' ') }))
  return JSON.parse(JSON.stringify({ nodes, messages: messages.length > 0 ? messages : undefined, committed: view.committed.last }))
}

// Plays a lesson, and returns its transcript: the language's own lines are in the lesson, and all others come from the cores here.
function transcriptOf(lesson, afterStep) {
  const lines = []
  let verb = '', muted = false
  for (const step of lesson.steps) {
    for (const call of step.calls) {
      if (call[0] === 'say') {
        lines.push(call[1])
        if (call[1].startsWith('> ')) verb = call[1].slice(2)
        if (verb.startsWith('trace ')) muted = verb === 'trace off'
        continue
      }
      const { said } = core.call(call), time = /^(run|advance) /.test(verb) ? `[${String(core.now).padStart(5)}] ` : ''
      if (!muted && step !== lesson.steps[0]) lines.push(...said.map(line => time + line))
    }
    afterStep(step)
  }
  return `${lines.join('\n')}\n`
}

async function scenarios() {
  let compared = 0
  for (const { name, tour } of lessons) {
    const states = new Map(readFileSync(`${folder}/${name}.states`, 'utf8').split('\n').map(line => [parseInt(line), line.replace(/^\d+/, '')]))
    const transcript = transcriptOf(await getLesson(name), ({ last }) => {
      const view = core.view(3)
      assert.equal(view.broken, undefined, name)
      if (!states.has(last)) return
      assert.deepEqual(stateOf(view), JSON.parse(states.get(last)), `${name}.txt:${last}: the state differs`)
      compared++
    })
    if (!tour) assert.equal(transcript, readFileSync(`spec/scenario/${name}.txt`, 'utf8').split('\n----\n')[1], `${name}.txt: the transcript`)
  }
  return `${lessons.length} lessons, ${compared} states`
}

// Does what a user might, as a seed draws it: mostly the clocks run.
function playAtRandom(play, seed, count) {
  let state = seed + 1
  const below = bound => (state = Math.imul(state, 1664525) + 1013904223 >>> 0, (state >>> 8) % bound)
  const pick = list => list[below(list.length)]
  for (let i = 0; i < count; i++) {
    const { nodes, messages } = play.view, node = pick(nodes), other = pick(nodes), what = below(60)
    const act = ({ code, work }) => play.move(code, work)
    if (what === 0) play.seek(Math.max(0, play.at - below(5)))
    else if (what === 1) play.advance(core.now + below(700))
    else if (what < 6 && node.role === 'down') act(actions.start(node))
    else if (what === 2) act(actions.stop(node))
    else if (what === 3 && node.role !== 'leader' && node.wakeIn !== undefined) act(actions.timeOut(node))
    else if (what === 4) act(node.diskHeld || below(3) ? actions.releaseDisk(node) : actions.holdDisk(node))
    else if (what < 9 && node !== other) act(below(3) ? actions.heal(node.id, other.id) : actions.cut(node.id, other.id))
    else if (what < 12 && messages.length > 0) act(actions[pick(['deliver', 'drop', 'duplicate'])](pick(messages)))
    else if (what < 20 && node.role === 'leader') act(actions.propose(node))
    else play.tick()
  }
}

// Has the binary play what the lab saves of a play. Returns how many lines of the cores were compared.
function holdAgainstBinary(play) {
  const { view, at } = play, said = []
  play.tell = ({ node, text }) => node && play.at > 0 && said.push(`${node} ${text}`)
  play.seek(at)
  assert.deepEqual(play.view, view, 'the same moves give another state')
  assert.equal(view.broken, undefined)
  const expected = view.nodes.map(node => node.role === 'down' ? `expect ${node.id} down\n`
    : `expect ${node.id} ${node.role} term ${node.term} commit ${node.commit} log ${termsOf(node) || 'empty'}\n`)
  writeFileSync(`${folder}/saved.txt`, play.scenario() + expected.join(''))
  const native = execFileSync(binary, ['sim', `${folder}/saved.txt`], { encoding: 'utf8' }).split('\n')
    .map(line => line.replace(/^\[ *\d+\] /, '')).filter(line => /^\d+ /.test(line) && !/^\d+ (is down|refuses the proposal)$/.test(line))
  assert.deepEqual(said, native, `${play.lesson.name}: the narrative`)
  return said.length
}

// Plays `count` seeds, with 1 to 7 nodes in turn, and then goes on from the middle of some lessons.
async function seeds(count, moves) {
  const firsts = new Set()
  let lines = 0, committed = 0
  for (let seed = 0; seed < count; seed++) {
    const play = new Play(core, freePlay(seed === count - 1 ? 2 ** 32 - 1 : seed * 1000, seed % 7 + 1))
    firsts.add(core.wakeIn(1))
    playAtRandom(play, seed, moves)
    committed += play.view.committed.last
    lines += holdAgainstBinary(play)
  }
  assert.ok(firsts.size > count / 2 && committed > count * moves / 120, `${firsts.size} first time-outs, ${committed} entries`)
  for (const [seed, name] of ['026_figure_8', '054_truncated', '072_later_entries_stay', 'slow_node_restore', 'tour_2_overwritten'].entries()) {
    const play = new Play(core, await getLesson(name))
    play.seek(play.moves.length >> 1)
    playAtRandom(play, seed, moves * 3 / 5)
    lines += holdAgainstBinary(play)
  }
  return `${lines} lines`
}

async function tour() {
  const endOf = async (name, unsafe) => {
    const play = new Play(core, await getLesson(name), unsafe)
    play.seek(play.moves.length - 1)
    return { broken: play.view.broken, promised: termsOf(play.view.committed), log: termsOf(play.view.nodes[1]) }
  }
  assert.deepEqual(await endOf('tour_3_rule_off', true),
    { broken: 'node 5: leader completeness: a new leader lacks a committed entry (2)', promised: '1 2 5', log: '1 3 5' })
  assert.deepEqual(await endOf('tour_3_rule_off', false), { broken: undefined, promised: '1 3 5', log: '1 3 5' })
  assert.deepEqual(await endOf('tour_4_own_term', false), { broken: undefined, promised: '1 2 4 6', log: '1 2 4 6' })
  return 'as told'
}

function limits() {
  const play = new Play(core, freePlay(1, 3))
  for (let ms = 1; ms <= MOVES_MAX + 5; ms++) play.advance(ms)
  assert.deepEqual([play.at, play.isFull, play.tick()], [MOVES_MAX, true, false])
  play.seek(0)
  assert.equal(play.moves.length, MOVES_MAX + 1, 'free play keeps its moves when it goes back to the beginning')
  play.call(['deliver', 1, 2, 1])
  assert.match(play.view.broken, /^bug: .*place < queue->count/)
  play.seek(0)
  assert.ok(play.tick() && play.view.broken === undefined)
  return 'kept'
}

console.log(await { scenarios, seeds: () => seeds(7, 250), moreSeeds: () => seeds(14, 500), tour, limits }[check]())
