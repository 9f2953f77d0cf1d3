import { compileLess } from '../../host/system/v8-flags.ts'
import { runMain } from '../shared/run-main.ts'
import { publishProgram } from './program.ts'

/** Runs `ota-publish` in the current process. */
export async function publishMain(): Promise<void> {
  compileLess()
  await runMain(publishProgram())
}
