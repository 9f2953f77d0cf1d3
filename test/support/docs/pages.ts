import { readdirSync } from 'node:fs'

/** Paths of all pages of the manual, relative to the repository root. */
export function manualPages(): readonly string[] {
  const docs = readdirSync('docs', { recursive: true, encoding: 'utf8' })
  const paths = [...readdirSync('.'), 'lib/README.md', ...docs.map((name) => `docs/${name}`)]
  return paths.filter((path) => path.endsWith('.md'))
}
