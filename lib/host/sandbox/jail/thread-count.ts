import * as fs from 'node:fs/promises'

/** A user's thread count as RLIMIT_NPROC sees it; 0 without `/proc`. */
export async function countThreads(uid: string): Promise<number> {
  const names = await fs.readdir('/proc').catch(() => [])
  let threads = 0
  for (const name of names) {
    if (!/^\d+$/.test(name)) continue
    // It may have ended meanwhile.
    const status = await fs.readFile(`/proc/${name}/status`, 'utf8').catch(() => '')
    if (/^Uid:\t(\d+)/m.exec(status)?.[1] !== uid) continue
    threads += Number(/^Threads:\t(\d+)/m.exec(status)?.[1] ?? 0)
  }
  return threads
}
