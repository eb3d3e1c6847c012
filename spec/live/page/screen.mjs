// Reads the screen of the viewer, in either browser.

export const settle = page =>
  page.run('new Promise(drawn => requestAnimationFrame(() => requestAnimationFrame(() => requestAnimationFrame(drawn))))')

// Runs in the page. A text counts if some of it is neither hidden nor scrolled out of sight.
function findTexts(selector) {
  const { document, getComputedStyle, NodeFilter } = globalThis
  const meet = (a, b) => a.left < b.right - 1 && b.left < a.right - 1 && a.top < b.bottom - 8 && b.top < a.bottom - 8
  const texts = []
  for (const root of document.querySelectorAll(selector)) {
    const walker = document.createTreeWalker(root, NodeFilter.SHOW_TEXT)
    while (walker.nextNode()) {
      const node = walker.currentNode, element = node.parentElement, range = document.createRange()
      if (!node.data.trim() || element.closest('title, select') || getComputedStyle(element).visibility !== 'visible') continue
      range.selectNodeContents(node)
      const box = range.getBoundingClientRect()
      let isShown = box.width > 0
      for (let outer = element; outer && isShown; outer = outer.parentElement) {
        const { display, overflowX } = getComputedStyle(outer)
        isShown = display !== 'none' && (overflowX === 'visible' || meet(box, outer.getBoundingClientRect()))
      }
      if (isShown) texts.push(node.data.trim())
    }
  }
  return texts
}

export const visibleTexts = (page, selector) => page.run(`(${findTexts})(${JSON.stringify(selector)})`)
