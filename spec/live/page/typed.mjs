// Sends random values of every type through the forms and the search of a node's page, and compares them with an export of typed.lua.
//
//   node spec/live/page/typed.mjs Chromium|Firefox PORT TIDELOCK SEED [FOLDER_FOR_PICTURES]
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { openBrowser } from './browser.mjs'
import { openFirefox } from './firefox.mjs'

const [name, port, tidelock, seed, folder] = process.argv.slice(2), url = `http://127.0.0.1:${port}/`
const browser = name === 'Firefox' ? await openFirefox() : await openBrowser()
const page = browser.page ?? await browser.open(url), { run, until } = page
const json = JSON.stringify
console.log(`SEED=${seed}`)

let state = Number(seed)
const below = count => Math.floor((state = Math.imul(state, 1664525) + 1013904223 >>> 0) / 2 ** 32 * count)
const pick = list => list[below(list.length)]
const some = (make, least = 0) => Array.from({ length: least + below(4) }, () => make())

// Texts that look like something else.
const WORDS = ['42', '420', '10298', '10000', '02134', '1.10', '1e3', '-0', '12345678901234567890', 'true', 'null', '[1]', '{}', '"42"', 'abc',
  '<b>é😀', 'a\\n']
const word = () => below(3) > 0 ? pick(WORDS) : pick(WORDS) + pick(WORDS)
const text = () => below(4) > 0 ? word() : pick([' ', '', `${word()} `, ` ${word()}`, `${word()} ${word()}`])
const int = () => pick([0, 42, -7, 10298, 2 ** 53, -(2 ** 53), below(1000)])
const number = () => pick([int(), 1.1, -0.5, 1e21, 5e-324, below(1e9) / 1e4])
const bool = () => below(2) > 0
const scalar = () => pick([word, word, number, bool])()
const map = (depth = 0) => Object.fromEntries(some(() => [word(), value(depth + 1)], 1))
const value = (depth = 0) => depth > 1 || bool() ? scalar() : bool() ? map(depth) : some(() => value(depth + 1))
const person = () => ({ zip: word(), balance: int(), at: number(), home: { code: word() }, tags: [word()], loose: scalar(), vip: bool() })

// Each of these returns what to type, and the arguments that must arrive.
const bare = make => () => (one => [`${one}`, one])(make())
const asJson = make => () => (one => [json(one), one])(make())
const several = (make, write) => () => (list => [list.map(write).join(' '), ...list])(some(make, 2))
const CASES = {
  text: bare(text), chars: bare(text), int: bare(int), number: bare(number), bool: bare(bool), enum: bare(() => pick(['007', 'true', 'null'])),
  flag: () => bool() ? [true, true] : [false], ms: () => (count => pick([[`${count}`, count], [`${count}s`, count * 1000]]))(below(100)),
  any: asJson(value), json: asJson(value), map: asJson(map), row: asJson(person),
  texts: asJson(() => some(text)), ints: asJson(() => some(int)), anys: asJson(() => some(value)),
  nested: asJson(() => ({ zip: text(), lines: some(() => ({ count: int() })) })),
  rest_text: several(word, String), rest_any: several(value, one => json(one)), rest_json: several(value, one => json(one)),
}
const KNOWN = [['json', '"42"', '42'], ['json', '"[1]"', '[1]'], ['json', '"abc"', 'abc'], ['json', '{"$base64":"/w=="}', { $base64: '/w==' }],
  ['any', '02134', '02134'], ['int', '007', 7], ['texts', '[1.10, 12345678901234567890]', ['1.10', '12345678901234567890']],
  ['rest_json', '["42", 42]', '42', 42]]

const exported = name => execFileSync(tidelock, ['export', `typed.${name}`, '--to', `127.0.0.1:${port}`], { encoding: 'utf8' })
  .trim().split('\n').map(line => JSON.parse(line))

// These run in the page.
const helpers = {
  $: id => document.getElementById(id),
  formOf: name => document.querySelector(`form[aria-label="typed.${name}"]`),
  async soon(condition) {
    while (!condition()) await new Promise(resolve => setTimeout(resolve, 2))
  },
  fill(name, ...values) {
    for (const [i, input] of this.formOf(name).querySelectorAll('input, select').entries()) {
      input[input.type === 'checkbox' ? 'checked' : 'value'] = values[i]
      input.dispatchEvent(new Event('input'))
    }
  },
  async send(name, ...values) {
    const form = this.formOf(name), output = form.querySelector('output')
    this.fill(name, ...values)
    output.replaceChildren()
    form.requestSubmit()
    await this.soon(() => /stored \d+\.|[A-Z]+_[A-Z]+/.test(output.textContent))
    return output.textContent
  },
  async turn(action) {
    for (const id of ['data-rows', 'data-empty']) this.$(id).replaceChildren()
    action()
    await this.soon(() => this.$('data-rows').textContent || this.$('data-empty').textContent)
    return [...document.querySelectorAll('#data-rows th')].map(cell => cell.textContent)
  },
  // Returns the keys on all pages.
  async search(by, match, word, reverse = false) {
    for (const [id, value] of Object.entries({ by, match, word })) this.$(`data-${id}`).value = value
    this.$('data-reverse').checked = reverse
    const keys = await this.turn(() => this.$('data-search').dispatchEvent(new Event('input')))
    while (!this.$('data-next').disabled) keys.push(...await this.turn(() => this.$('data-next').click()))
    return keys
  },
}
const inPage = (helper, ...args) => run(`typed.${helper}(...${json(args)})`)
const textOf = id => run(`typed.$('${id}').textContent`)

let sent = 0
async function store(command, ...values) {
  assert.match(await inPage('send', command, ++sent, ...values), RegExp(`stored ${sent}\\.`), json([command, ...values]))
}

async function checkForms() {
  const cases = [...KNOWN, ...Object.entries(CASES).flatMap(([type, make]) => Array.from({ length: 8 }, () => [type, ...make()]))]
  for (const [type, typed] of cases) await store(`put_${type}`, typed)
  const rows = exported('got')
  assert.deepEqual(cases.map(([type, typed], i) => [type, typed, ...rows[i].value]), cases)

  for (const [type, typed] of [['int', '9007199254740993'], ['number', '1e999'], ['json', 'abc'], ['map', '"{}"'], ['texts', '{"v":["a"]}']])
    assert.match(await inPage('send', `put_${type}`, 0, typed), /BAD_ARGS.*argument 'v'/, typed)
  for (const [type, typed, hint] of [['any', '42', 'read as number'], ['any', '"42"', 'read as text'], ['any', '', 'text or JSON'],
    ['rest_any', '007 7 true', 'read as text, number, boolean']]) {
    await inPage('fill', `put_${type}`, 0, typed)
    assert.equal(await run(`typed.formOf('put_${type}').querySelectorAll('label small')[1].textContent`), hint)
  }
}

const KINDS = ['boolean', 'number', 'string']
const compare = (a, b) => KINDS.indexOf(typeof a) - KINDS.indexOf(typeof b)
  || (typeof a === 'string' ? Buffer.compare(Buffer.from(a), Buffer.from(b)) : a - b)
const MATCHES = {
  key: (key, wanted) => key === wanted,
  prefix: (key, wanted) => typeof key === 'string' ? key.startsWith(wanted) : key === wanted,
  from: (key, wanted) => compare(key, wanted) >= 0,
}
// By index, the key of a row in it. Those in UNTYPED have no declared type.
const INDEXES = { '': row => row.key, code: row => row.value.zip, balance: row => row.value.balance, at: row => row.value.at,
  home: row => row.value.home.code, tag: row => row.value.tags[0], vip: row => row.value.vip, loose: row => row.value.loose,
  computed: row => row.value.loose }
const UNTYPED = ['', 'loose', 'computed']

async function checkSearches() {
  for (const key of [42, '42', '420', '12345678901234567890', true, ...Array.from({ length: 40 }, scalar)])
    await store('add', json(key), json(person()))
  await store('add', 'rich', json({ ...person(), zip: '10298', balance: 1500000001, at: 1800000000000 }))
  await until(`typed.$('data-maps').textContent.includes('typed.people')`)
  await run(`typed.turn(() => typed.$('data-maps').lastChild.click())`)
  const rows = exported('people'), labels = await inPage('search', '', 'prefix', '')
  assert.equal(labels.length, rows.length)

  async function check(by, match, typed, meanings, reverse = false) {
    const keyOf = INDEXES[by], fits = key => meanings.some(wanted => typeof wanted === typeof key && MATCHES[match](key, wanted))
    const expected = rows.filter(row => fits(keyOf(row))).sort((a, b) => compare(keyOf(a), keyOf(b))).map(row => labels[rows.indexOf(row)])
    assert.deepEqual(await inPage('search', by, match, typed, reverse), reverse ? expected.reverse() : expected, json([by, match, typed]))
  }
  for (const [by, keyOf] of Object.entries(INDEXES)) for (const match of Object.keys(MATCHES)) for (let i = 0; i < 4; i++) {
    const key = keyOf(pick(rows))
    if (!UNTYPED.includes(by)) await check(by, match, `${key}`, [key], bool())
    else await check(by, match, json(key), typeof key === 'string' ? [key] : [key, json(key)], bool())
  }
  await check('', 'key', '12345678901234567890', ['12345678901234567890'])
  await check('code', 'from', '10298', ['10298'])
  assert.equal(await textOf('data-reading'), 'Read as the text "10298".')
  await check('', 'prefix', '42', [42, '42'])
  assert.equal(await textOf('data-reading'), 'Read as the number 42 and as the text "42". A number matches only itself.')
  assert.deepEqual(await inPage('search', 'both', 'key', '[1500000001, 10298]'), ['rich'])
  assert.equal(await textOf('data-reading'), 'Read as the list [1500000001,"10298"].')
}

async function checkRow() {
  const dated = await run(`[...document.querySelectorAll('#data-rows code')].filter(code => code.dataset.date).map(code => code.textContent)`)
  assert.deepEqual(dated, ['1800000000000'])
  await run(`document.querySelector('#data-rows button').focus()`)
  await page.press('Enter')
  assert.match(await until(`document.querySelector('#row-value summary')?.textContent`), /^{ zip = "10298", balance = \d+, at = \d+, home = /)
}

try {
  await page.go(url)
  await run(`void (globalThis.typed = { ${Object.entries(helpers).map(([key, f]) => f.toString().includes(`${key}(`) ? f : `${key}: ${f}`)} })`)
  await until(`Boolean(typed.formOf('add'))`)
  await checkForms()
  await checkSearches()
  await checkRow()
  if (folder) await page.shoot(`${folder}/typed-${name}.png`)
} finally {
  await browser.close()
}
