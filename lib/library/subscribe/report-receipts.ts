import type { Pool } from '../../core/evidence/pool.ts'
import type { RolloutMemory } from '../../core/rollout/state/memory.ts'

/** When each enrolment was first received, in unix ms, by release, resume number and reporter. */
export type Receipts = Readonly<Record<string, number>>

/** Bounds the file in open networks, where anyone can create reporters. */
const receiptsMax = 512

/**
 * Gives the enrolments of unfinished small plans their original receipt times, and returns the times
 * to store. Report deadlines count from receipt, and reports are received anew at each start, so a
 * short-lived program would otherwise wait forever for a canary that is gone.
 */
export function restoreReceipts(pool: Pool, { runs }: RolloutMemory, stored: Receipts): Receipts {
  const receipts = new Map<string, number>()
  for (const [hex, { phase, resume }] of Object.entries(runs)) {
    const isOver = phase === 'completed' || phase === 'halted' || phase === 'ended'
    if (isOver || pool.rollout(hex)?.rules.hasStages !== false) continue
    const prefix = `${hex.slice(0, 16)} ${resume} `
    for (const [key, atMs] of Object.entries(stored)) {
      if (key.startsWith(prefix)) receipts.set(key, atMs)
    }
    for (const reporter of pool.reporters(hex)) {
      const key = prefix + reporter.hex.slice(0, 16)
      reporter.receivedMs = Math.min(reporter.receivedMs, stored[key] ?? Infinity)
      receipts.set(key, reporter.receivedMs)
    }
  }
  return Object.fromEntries([...receipts].slice(-receiptsMax))
}
