// Expressions and steps that the cases of dev's workbench share. They work in Chromium and in Firefox.
export const FRAME = 'document.querySelector("iframe")?.contentDocument'
export const find = (selector, root = FRAME) => `${root}?.querySelector(${JSON.stringify(selector)})`
export const all = (selector, root = FRAME) => `[...${root}?.querySelectorAll(${JSON.stringify(selector)}) ?? []]`
export const formOf = name => `[aria-label="${name}"]`

export const says = (page, selector, pattern) => page.until(`${pattern}.test(${find(selector)}?.innerText)`)

// Picks a function in the list that a page with many functions has.
export async function pick(page, name, root = FRAME) {
  await page.until(`Boolean(${find(formOf(name), root)})`)
  await page.run(`(select => (select.value = '${name}') && select.dispatchEvent(new Event('change')))(${find('#picker select', root)})`)
}

export async function call(page, name, ...values) {
  await pick(page, name)
  await page.run(`${JSON.stringify(values)}.forEach((value, i) => { ${all(`${formOf(name)} input`)}[i].value = value })`)
  await page.run(`${find(formOf(name))}.requestSubmit()`)
}
