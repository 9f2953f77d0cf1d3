/** Finds the external programs that tests and benchmarks run. */
import { accessSync, constants } from 'node:fs'
import { delimiter, join } from 'node:path'
import type { TestContext } from 'brittle'
import { skipTest } from './skip.ts'

export function isInstalled(program: string): boolean {
  return (process.env['PATH'] ?? '').split(delimiter).some((folder) => {
    try {
      accessSync(join(folder, program), constants.X_OK)
      return true
    } catch {
      return false
    }
  })
}

/** Reports the test as skipped if one of the programs is missing; the caller then returns. */
export function skipWithout(t: TestContext, ...programs: string[]): boolean {
  const missing = programs.filter((program) => !isInstalled(program))
  if (missing.length > 0) skipTest(t, `needs ${missing.join(', ')}`)
  return missing.length > 0
}
