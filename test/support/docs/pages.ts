import { readdirSync } from 'node:fs'

/** Paths of the Markdown files below some folders, relative to the repository root. */
export function pagesIn(...folders: readonly string[]): readonly string[] {
  return folders.flatMap((folder) =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.md'))
      .map((name) => `${folder}/${name}`)
  )
}

/** Paths of all pages that the package ships. */
export function manualPages(): readonly string[] {
  const top = readdirSync('.').filter((name) => name.endsWith('.md'))
  return [...top, ...pagesIn('docs', 'spec', 'lib')]
}
