// The groups, limits and pauses of tasks.
import assert from 'node:assert/strict'
import { openBrowser } from './browser.mjs'

const [port, reader, operator, folder] = process.argv.slice(2)
const browser = await openBrowser(folder)
const page = await browser.open(`http://127.0.0.1:${port}/`)
await page.resize(1400, 1000)

const shows = pattern => page.until(`${pattern}.test(document.getElementById("tasks-section")?.innerText.replace(/\\s+/g, " "))`)
const focusIs = label => page.until(`document.activeElement.ariaLabel === ${JSON.stringify(label)}`)

async function press(label) {
  await page.until(`(button => button && !button.focus())([...document.querySelectorAll("#tasks-section button")]
    .find(one => !one.disabled && (one.ariaLabel ?? one.textContent).startsWith(${JSON.stringify(label)})))`)
  await page.press('Enter')
}

async function call(name, ...args) {
  const response = await fetch(`http://127.0.0.1:${port}/v1/shop/${name}`,
    { method: 'POST', body: JSON.stringify(args), headers: { 'Content-Type': 'application/json' } })
  assert.ok(response.ok)
  return response.json()
}

const ODD = '<img src=x>"]', OF_ODD = `the group ${JSON.stringify(ODD)} of the task mail`
const running = await call('order', 'acme', 7)
await call('mail.take', 'lease', 1)
await call('cancel', running)
await call('limit', 1, 'acme')
await call('order', 'acme')
await call('order', ODD)
await call('tasks.pause', 'mail')

await browser.step('a reader sees the pause of a whole task, but no groups', async () => {
  await page.run(`sessionStorage.setItem('tidelock_operator /', '{"token":"${reader}"}'); location.reload()`)
  await shows(/groups of mail paused by an operator.*need the role deploy/)
  assert.doesNotMatch(await page.run('document.body.textContent'), /acme/)
})

await browser.step('an operator sees why tasks wait, and resumes them', async () => {
  await press('Use another token')
  await page.type(operator)
  await page.press('Enter')
  await shows(/The whole task is paused by an operator.*told to stop.*priority 7 ?group "acme"/)
  await page.run('window.confirm = () => true')
  await press('Resume all tasks mail')
  await shows(/^(?!.*paused).*Its group is at the service's limit of running tasks/)
}, page)

await browser.step('it pauses a group by keyboard, and the button keeps the focus', async () => {
  await press('groups of mail')
  await shows(/whole task mail active .*"acme" mail limited .*ready 1 ?running 1 ?limit running 1 ?limit per_minute 600/)
  await press(`Pause ${OF_ODD}`)
  await focusIs(`Resume ${OF_ODD}`)
  await call('order', ODD)
  await shows(/<img src=x>\S+ mail paused .*ready 2 ?running 0/)
  await focusIs(`Resume ${OF_ODD}`)
  assert.equal(await page.run('document.querySelector("#tasks-section img")'), null)
}, page)

await browser.step('it resumes that group from the list of tasks', async () => {
  await press('all tasks')
  await shows(/Its group is paused by an operator/)
  await press(`Resume ${OF_ODD}`)
  await shows(/^(?!.*paused)/)
  assert.deepEqual(browser.said, [])
})

await browser.close()
