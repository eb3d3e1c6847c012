// Reads a recorded run: what `tidelock sim --trace` prints, and c:report { trace = FILE } writes. Each line is a JSON object with a time
// `at` in ms, a `kind`, fields of that kind, and a `node` if it concerns one.

// Returns the lines. Throws an error with the reason if the text is not a recorded run.
export function readLines(text) {
  const lines = text.split('\n').filter(Boolean)
  if (lines.length === 0) throw new Error('the file is empty')
  return lines.flatMap((json, i) => {
    try {
      const line = JSON.parse(json)
      if (Number.isFinite(line.at) && typeof line.kind === 'string') return [line]
    } catch {
      if (i > 0 && i === lines.length - 1) return [] // the writer was killed in the middle of a line
    }
    throw new Error(`line ${i + 1} is not one of a recorded run`)
  })
}
