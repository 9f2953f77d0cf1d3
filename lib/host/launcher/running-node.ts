import { existsSync, readlinkSync } from 'node:fs'
import { unlessUnreadable } from '../system/files.ts'

/** The kernel appends this to the path of a removed executable. */
const gone = / \(deleted\)$/

/** The path for spawning this Node. On Linux it works even after the binary was removed. */
export function runningNode(): string {
  const path = process.execPath.replace(gone, '')
  return process.platform !== 'linux' || existsSync(path) ? path : '/proc/self/exe'
}

export const replacedNodeText =
  'the launcher still runs a Node that has been replaced, and lacks the fixes of the new one'

/** Whether a process outlives its executable, as the launcher does after a package upgrade. */
export function runsReplacedNode(pid: number | null): boolean {
  return pid !== null && gone.test(unlessUnreadable(() => readlinkSync(`/proc/${pid}/exe`)) ?? '')
}
