/** Checks that every error code is raised and tested. */
import { readdirSync } from 'node:fs'
import test from 'brittle'
import { EXIT } from '../../lib/core/base/error-codes.ts'
import { readCode, stripComments } from '../support/sources.ts'

const codes: readonly string[] = Object.keys(EXIT)
/** Sanity check that the right list was read. */
const minCodes = 30

const literal = /['"`](?:[a-z]+ )?([A-Z][A-Z_]+)['"`]/g

/**
 * Codes in string literals of the TypeScript files under `root`, excluding the file `except`. A tag
 * may precede the code, as in `'refused BAD_KEY'`.
 */
function codesIn(root: string, except: string): ReadonlySet<string> {
  const found = new Set<string>()
  for (const name of readdirSync(root, { recursive: true, encoding: 'utf8' })) {
    const path = `${root}/${name}`
    if (!path.endsWith('.ts') || path === except) continue
    const code = readCode(path)
    for (const match of code.matchAll(literal)) found.add(match[1] ?? '')
  }
  return found
}

test('every code is raised somewhere', (t) => {
  const raised = codesIn('lib', 'lib/core/base/error-codes.ts')
  const missing = codes.filter((code) => !raised.has(code))
  t.comment(`checked ${codes.length} codes; never raised: ${missing.join(' ') || 'none'}`)
  t.alike(missing, [])
  t.ok(codes.length >= minCodes, `${codes.length} codes, at least ${minCodes}`)
})

test('every code appears in a test', (t) => {
  const tested = codesIn('test', 'test/repo/error-codes.test.ts')
  const missing = codes.filter((code) => !tested.has(code))
  t.comment(`checked ${codes.length} codes; in no test: ${missing.join(' ') || 'none'}`)
  t.alike(missing, [])
})

test('the scan ignores comments', (t) => {
  const code = stripComments("throw new OtaError('HELD', 'x') // 'STALE'")
  t.ok(code.includes("'HELD'"))
  t.absent(code.includes('STALE'))
})
