/** Keeps the last regression in traffic, which the next release's analysis would replace. */
import { alloc } from '../../../core/base/bytes.ts'
import { isOtaError, orNull } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import {
  decodeFailureReport,
  encodeFailureReport,
  type ReportedFailure
} from '../../../core/records/failure-report.ts'

const pathIn = (home: string): string => `${home}/daemon/regression`

/** Null removes it. Diagnostics must not stop a node, so a disk error is only returned. */
export async function saveLastRegression(
  disk: Disk,
  home: string,
  failure: ReportedFailure | null
): Promise<string | null> {
  try {
    if (failure === null) await disk.remove(pathIn(home))
    else {
      const bytes = encodeFailureReport({ node: alloc(32), failures: [failure] })
      await disk.writeDurable(pathIn(home), bytes)
    }
    return null
  } catch (error) {
    if (!isOtaError(error)) throw error
    return error.code
  }
}

/** Null if there is none, or the file is damaged. */
export async function readLastRegression(
  disk: Disk,
  home: string
): Promise<ReportedFailure | null> {
  return await orNull(async () => {
    const bytes = await disk.read(pathIn(home))
    return bytes && (decodeFailureReport(bytes).failures[0] ?? null)
  })
}
