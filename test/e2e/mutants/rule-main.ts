/** Runs a test file with the edits in `TEST_EDITS`. */
import { plant } from './hooks.ts'
import type { Mutant } from './mutant.ts'

plant(JSON.parse(process.env['TEST_EDITS']!) as Mutant['edits'])
await import('../../support/run/child.ts')
