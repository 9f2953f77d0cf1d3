import { readdirSync, readFileSync } from 'node:fs'
import { parseSync } from 'oxc-parser'

/** Paths of the TypeScript files below a folder. */
export function sourceFiles(folder: string): readonly string[] {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  return names.filter((name) => name.endsWith('.ts')).map((name) => `${folder}/${name}`)
}

/** The text of a TypeScript file without its comments. */
export function readCode(path: string): string {
  return stripComments(readFileSync(path, 'utf8'))
}

export function stripComments(source: string): string {
  const { comments } = parseSync('source.ts', source)
  return comments.reduceRight(
    (code, { start, end }) => code.slice(0, start) + code.slice(end),
    source
  )
}
