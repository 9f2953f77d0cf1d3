import { runMain } from '../shared/run-main.ts'
import { publishProgram } from './program.ts'

/** Runs `ota-publish` in the current process. */
export async function publishMain(): Promise<void> {
  await runMain(publishProgram())
}
