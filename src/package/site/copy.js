// Adds a button to each block of code, which copies it. It is not a module, because a browser loads no modules from a folder.

const OUTCOME_MS = 2000

/** @param {HTMLElement} block */
function addCopyButton(block) {
  const text = block.dataset.commands ?? block.textContent ?? ''
  const button = document.createElement('button')
  button.className = 'copy'
  button.title = block.dataset.commands ? 'Copy the commands' : 'Copy'
  button.setAttribute('aria-label', button.title)
  const outcome = document.createElement('output')
  let timer = 0
  button.addEventListener('click', async () => {
    try {
      // With a final line break, a shell would run the last command as soon as it is pasted.
      await navigator.clipboard.writeText(text.trimEnd())
      outcome.textContent = 'Copied'
    } catch {
      // Browsers have no clipboard for a page that comes from another machine over plain HTTP.
      outcome.textContent = 'The browser refused. Select the text to copy it.'
    }
    clearTimeout(timer)
    timer = window.setTimeout(() => outcome.replaceChildren(), OUTCOME_MS)
  })
  block.append(button, outcome)
}

for (const block of document.querySelectorAll('div.code')) addCopyButton(/** @type {HTMLElement} */ (block))
