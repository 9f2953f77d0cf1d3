/**
 * Maps each dotted key in a TOML text, such as `policy.windows.1.tz`, to its line number. This is a
 * heuristic for error messages, not a parser.
 */
export function indexKeyLines(text: string): ReadonlyMap<string, number> {
  const lines = new Map<string, number>()
  const counts = new Map<string, number>()
  let header = ''
  for (const [index, line] of text.split('\n').entries()) {
    const [, open, name] = /^\s*(\[\[?)\s*([^\]]+?)\s*\]/.exec(line) ?? []
    if (name !== undefined) {
      const path = normalizeKey(name)
      const count = counts.get(path) ?? 0
      if (open === '[[') counts.set(path, count + 1)
      header = open === '[[' ? `${path}.${count}.` : `${path}.`
      recordFirst(lines, path, index + 1)
      recordFirst(lines, header.slice(0, -1), index + 1)
      continue
    }
    const key = /^\s*([\w"'.\- ]+?)\s*=/.exec(line)?.[1]
    if (key !== undefined) recordFirst(lines, `${header}${normalizeKey(key)}`, index + 1)
  }
  return lines
}

/** The value for a dotted key, or else for its nearest parent; null if neither has one. */
export function findNearest<T>(values: ReadonlyMap<string, T>, key: string): T | null {
  if (key === '') return null
  return values.get(key) ?? findNearest(values, key.slice(0, Math.max(0, key.lastIndexOf('.'))))
}

function recordFirst(lines: Map<string, number>, path: string, line: number): void {
  if (!lines.has(path)) lines.set(path, line)
}

function normalizeKey(name: string): string {
  return name
    .split('.')
    .map((part) => part.trim().replaceAll(/^["']|["']$/g, ''))
    .join('.')
}
