// The texts of the lab: what a lesson says at a step, its file, the cores' narrative, and the list of lessons.
import { make, setText } from './dom.js'
import { MOVES_MAX } from './lab_play.js'
import { sayLine } from './lab_words.js'

const STORY_SHOWN = 120
const BUG_NUMBER = /^S?\d+: /i // with which the comment of many scenarios begins
const FREE = ['Run the clocks, and break things: stop the leader, cut a node off, give a leader that is cut off a write. The checks '
  + 'watch every step. The same seed and the same moves give the same run, here and in tidelock sim.']
const BY_HAND = ['You have left the lesson, and go on by hand. Run the clocks, or let one event happen at a time. "Back" undoes each move. '
  + '"Return to the lesson" goes on where you left it.']

const byId = id => document.getElementById(id)

// An empty comment parts paragraphs.
const paragraphsOf = text => text.split('\n\n').map(part => part.replaceAll('\n', ' ')).filter(part => part)

// Returns the paragraphs of a step. One without a comment keeps the last text before it.
function textOf(play, kind) {
  if (play.isFull) return [`A play has at most ${MOVES_MAX} moves. Go back, or begin a new one.`]
  if (kind === 'free') return FREE
  if (play.left !== undefined) return BY_HAND
  const step = play.moves.findLast((move, i) => i <= play.at && move.text)
  if (kind === 'tour') return paragraphsOf(step.text).slice(play.at === 0 ? 1 : 0) // the first one is the title
  return step ? paragraphsOf(step.text.replace(BUG_NUMBER, '')) : []
}

// kind: 'tour', 'recommended', 'lesson' or 'free'
export function showText(play, kind) {
  const box = byId('text'), paragraphs = textOf(play, kind), ends = play.left === undefined && play.at === play.moves.length - 1
  const failed = ends && play.lesson.failed, code = kind === 'lesson' && play.left === undefined && play.at > 0 && play.moves[play.at].code
  const key = JSON.stringify([paragraphs, failed, code])
  if (box.dataset.key === key) return
  box.dataset.key = key
  box.replaceChildren(...paragraphs.map(text => text.startsWith('Your turn:')
    ? make('p', { class: 'turn' }, make('b', {}, 'Your turn:'), text.slice('Your turn:'.length)) : make('p', {}, text)),
  ...code && !failed ? [make('p', { class: 'code' }, make('code', {}, `> ${code}`))] : [],
  ...failed ? [make('p', { class: 'bad' }, `The scenario fails here. ${failed}`)] : [])
}

// Lists the file of a lesson. A click on a line goes to its step.
export function listSource(lesson, seek) {
  delete byId('source').dataset.key
  byId('source').replaceChildren(...lesson.source.map((text, i) => make('li',
    { click: () => seek(Math.max(0, lesson.steps.findLastIndex(step => step.first <= i + 1))) }, make('code', {}, text || ' '))))
}

export function markSource(play) {
  const list = byId('source'), { first, last } = play.moves[play.left ?? play.at], lines = [...list.children]
  if (lines.length === 0 || list.dataset.key === `${play.lesson.name} ${first}`) return
  list.dataset.key = `${play.lesson.name} ${first}`
  lines.forEach((line, i) => line.classList.toggle('now', i + 1 >= first && i + 1 <= last))
  list.scrollTop = lines[first - 1].offsetTop - list.clientHeight / 3
}

// The tour and the recommended lessons show the cores' lines alone. Lines since the user's last move are dark, earlier ones pale.
export function showStory(play, kind) {
  const list = byId('story'), since = play.moves.findLastIndex((move, i) => i <= play.at && !move.byClock)
  const lines = play.story.filter(line => line.node || kind === 'lesson' || line.move > play.left).slice(-STORY_SHOWN)
  if (list.lastLine === lines.at(-1) && list.since === since) return
  Object.assign(list, { lastLine: lines.at(-1), since })
  list.replaceChildren(...lines.map(({ node, text, move }) => make('li', { class: move < since && 'earlier' },
    ...node ? [make('b', {}, `Node ${node}`), ' ', sayLine(text)] : [make('code', {}, text)])))
  list.scrollTop = list.scrollHeight
}

const itemOf = one => make('li', {}, make('a', { href: `#${one.name}` }, one.own ? one.title : one.label),
  make('span', {}, one.own ? 'Your file.' : one.title.replace(BUG_NUMBER, '')))

// Lists the recommended lessons, and those that have all the words of the search.
export function listLessons(lessons) {
  const words = byId('search').value.toLowerCase().split(/\s+/), all = lessons.filter(one => !one.tour)
  const found = all.filter(one => words.every(word => `${one.label ?? ''} ${one.name} ${one.title}`.toLowerCase().includes(word)))
  setText(byId('found'), `${found.length} of ${all.length} lessons`)
  byId('recommended').replaceChildren(...all.filter(one => one.rank).sort((a, b) => a.rank - b.rank).map(itemOf))
  byId('list').replaceChildren(...found.map(itemOf))
}
