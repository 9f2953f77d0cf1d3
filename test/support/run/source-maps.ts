import { existsSync, readFileSync } from 'node:fs'
import { SourceMap, type SourceMapPayload } from 'node:module'
import { distPath } from '../paths.ts'

/**
 * Rewrites compiled positions in stack traces to TypeScript positions. Doing this after a failure
 * is cheaper than `--enable-source-maps`, which loads every map in every test process.
 */
export function mapPositions(output: string): string {
  const position = /\bdist\/([\w./-]+)\.js:(\d+):(\d+)/g
  return output.replace(position, (text, name: string, line: string, column: string) => {
    const path = distPath(`${name}.js.map`)
    if (!existsSync(path)) return text
    const map = new SourceMap(JSON.parse(readFileSync(path, 'utf8')) as SourceMapPayload)
    const entry = map.findEntry(Number(line) - 1, Number(column) - 1)
    if (!('originalLine' in entry)) return text
    return `${name}.ts:${entry.originalLine + 1}:${entry.originalColumn + 1}`
  })
}
