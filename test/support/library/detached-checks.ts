/** The detached checks of an updater, which outlive the program that starts them. */
import { readdirSync, readlinkSync, realpathSync } from 'node:fs'
import { waitFor } from '../wait.ts'

function workingDirectoryOf(pid: string): string | null {
  try {
    return readlinkSync(`/proc/${pid}/cwd`)
  } catch {
    return null
  }
}

/**
 * Waits until nothing runs in the updater's folder, so that it can be removed. The result file does
 * not tell: a check still cleans up after writing it, and others may wait for their turn.
 */
export async function waitForDetachedChecks(folder: string): Promise<void> {
  const path = realpathSync(folder)
  await waitFor('the end of the detached checks', () =>
    readdirSync('/proc').every((pid) => workingDirectoryOf(pid) !== path)
  )
}
