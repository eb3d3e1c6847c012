// Reads the tour and the recommended lessons of the lab step by step, and reloads a free play.
//
//   node spec/live/page/lessons.mjs chromium|firefox ADDRESS_OF_THE_LAB
import assert from 'node:assert/strict'
import { openBrowser } from './browser.mjs'
import { openFirefox } from './firefox.mjs'

const SIZES = [[1920, 1080], [1280, 720], [880, 600], [360, 640]]
const TOUR = { tour_1_basics: 'How a write is committed', tour_2_overwritten: 'A majority is not enough',
  tour_3_rule_off: 'With the rule switched off', tour_4_own_term: "An entry of the leader's own term" }
const RECOMMENDED = { elect: 'An election', split_vote: 'A split vote', cut_off_leader: 'A leader that is cut off',
  figure_7: 'Logs that differ' }

const [which, lab] = process.argv.slice(2)
const browser = await (which === 'firefox' ? openFirefox() : openBrowser())
const page = browser.page ?? await browser.open('about:blank'), { run, until, press } = page

const find = selector => `document.querySelector(${JSON.stringify(selector)})`
const text = selector => run(`${find(selector)}.textContent`)
const titled = title => until(`${find('#title')}?.textContent === ${JSON.stringify(title)} && ${find('#title')}.checkVisibility()`)

// Runs in the page. A line is hidden if something else is on top at either end of it, or if it is outside its box or the window.
function readSteps() {
  const { document, Event } = globalThis, slider = document.getElementById('slider'), box = document.getElementById('text')
  return Array.from({ length: Number(slider.max) + 1 }, (_, step) => {
    slider.value = step
    slider.dispatchEvent(new Event('input'))
    const hidden = [...box.children].filter(paragraph => {
      const range = document.createRange()
      range.selectNodeContents(paragraph)
      return [...range.getClientRects()].some(({ left, top, right, bottom }) =>
        [[left + 2, top + 2], [right - 2, bottom - 2]].some(point => !box.contains(document.elementFromPoint(...point))))
    })
    return { text: box.textContent, hidden: hidden.map(paragraph => paragraph.textContent),
      next: document.getElementById('next').getBoundingClientRect().top,
      story: document.getElementById('story').textContent }
  })
}

async function showsAndExplainsEveryStep() {
  for (const [name, title] of Object.entries({ ...TOUR, ...RECOMMENDED })) {
    await run(`location.hash = '${name}'`)
    await titled(title)
    for (const size of SIZES) {
      await page.resize(...size)
      await until(`innerWidth === ${size[0]}`)
      const steps = await run(`(${readSteps})()`)
      assert.ok(steps.length >= 5, name)
      for (const [i, step] of steps.entries()) {
        const where = `${name}, step ${i + 1}, at ${size.join(' x ')}`
        assert.deepEqual(step.hidden, [], `${where} hides: ${step.hidden}`)
        assert.equal(step.next, steps[0].next, `${where}: "Next" has moved`)
        assert.match(step.text, /^[A-Z].{40,}[.?]$/, where)
        assert.notEqual(step.text, steps[i - 1]?.text, `${where} has no text of its own`)
        assert.doesNotMatch(step.text + step.story, /->/, where)
      }
    }
  }
}

async function listsTheRecommendedFirst() {
  await run("location.hash = 'lessons'")
  await until(`${find('#search')}.checkVisibility()`)
  const links = await run("[...document.querySelectorAll('#lessons li a')].map(link => [link.hash.slice(1), link.textContent])")
  assert.deepEqual(links.slice(0, 4), Object.entries(RECOMMENDED))
  assert.deepEqual(links.filter(([, label]) => /^s?\d+ /.test(label)), [])
  await run(`(${find('#list li:last-child a')}.scrollIntoView(), location.hash = 'elect')`)
  await titled(RECOMMENDED.elect)
  assert.deepEqual((await run(`(${readSteps})()`))[0].hidden, [], 'a lesson opens at its text')
}

async function reload() {
  await run('(globalThis.isOld = true, setTimeout(() => location.reload()))')
  await until(`!globalThis.isOld && ${find('#place')}?.textContent`)
}

async function keepsFreePlay() {
  const state = () => Promise.all(['#place', '#time', '#state', '#logs', '#story'].map(text))
  await page.resize(1280, 720)
  await run("location.hash = 'free/7/3'")
  await titled('Free play')
  const fresh = await state()
  await run(`${find('#link-1-3')}.dispatchEvent(new Event('click'))`)
  while (!/leads term/.test(await text('#state'))) await press('e')
  const played = await state()
  await reload()
  assert.deepEqual(await state(), played)
  assert.equal(await run("document.querySelectorAll('.link.cut').length"), 1)

  await run(`${find('#back')}.click()`)
  const undone = await state()
  await reload()
  assert.deepEqual(await state(), undone)
  await press('ArrowRight')
  await until(`${find('#play')}.ariaBusy === 'false'`)
  assert.deepEqual(await state(), played, 'a move that was undone can be made again')

  await run(`${find('#new')}.requestSubmit()`)
  await reload()
  assert.deepEqual(await state(), fresh, '"Begin anew" discards the play')

  // The page saves first. This stands for a new binary whose core answers the same moves differently.
  await press('e')
  await run(`addEventListener('pagehide', () => {
    sessionStorage['tidelock.lab.play'] = sessionStorage['tidelock.lab.play'].replace('"seed":7', '"seed":8')
  })`)
  await reload()
  assert.deepEqual(await state(), fresh, 'moves that give another state are discarded')
}

try {
  await page.go(lab)
  await titled(TOUR.tour_1_basics)
  await showsAndExplainsEveryStep()
  await listsTheRecommendedFirst()
  await keepsFreePlay()
  assert.deepEqual(browser.said, [])
} finally {
  await browser.close()
}
