import { runMain } from '../shared/run-main.ts'
import { publishProgram } from './program.ts'

/** `ota-publish` on this process. */
export async function publishMain(): Promise<void> {
  await runMain(publishProgram())
}
