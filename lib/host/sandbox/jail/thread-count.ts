import { listPids, readStatus } from '../../system/proc.ts'

/** A user's thread count as RLIMIT_NPROC sees it; 0 without `/proc`. */
export function countThreads(uid: string): number {
  return listPids()
    .map(readStatus)
    .reduce((sum, status) => sum + (status?.uid === Number(uid) ? status.threads : 0), 0)
}
