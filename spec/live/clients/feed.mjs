// The live feed of howto.md, while posts come and go: node feed.mjs ADDRESS FILE_WITH_THE_SNIPPET
import assert from 'node:assert/strict'
import { connect } from '../../../src/web/client.js'

const { followFeed } = await import(process.argv[3])
const db = connect(process.argv[2]), posts = [] // the newest first
let shown = [], onRender = () => {}
const loadMore = followFeed(db, rows => {
  shown = rows.map(row => row.id)
  onRender()
})

async function post(count) {
  for (let i = 0; i < count; i++) posts.unshift(await db.app.post('hello'))
}

// Two calls at once are a double click.
async function load(count) {
  await Promise.all([new Promise(resolve => { onRender = resolve }), loadMore(), loadMore()])
  assert.deepEqual(shown, posts.slice(0, count))
}

// A command returns after the live queries have shown its effect.
async function change(count) {
  await post(3)
  assert.deepEqual(shown, posts.slice(0, count + 3))
  for (const place of [count + 2, 19, 0]) await db.app.remove(...posts.splice(place, 1))
  assert.deepEqual(shown, posts.slice(0, count))
}

await post(65)
for (const count of [20, 40, 60, 65]) {
  await load(count)
  await change(count)
}
await loadMore()
await change(65)
await db.close()
