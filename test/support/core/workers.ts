/** Seeded queue workers under the canary analysis, for its tests and for `bench:gate`. */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { AnalysedNode, route } from './analysis.ts'

interface Worker {
  /** The share of jobs that fail in the new version. */
  readonly failing: number
  /** Error lines in its first minute. */
  readonly startLines: number
  readonly isDatabaseDown?: (sinceUpgradeMs: number) => boolean
  readonly isBad: boolean
}

const usualFailing = 0.01

export const workers: Readonly<Record<string, Worker>> = {
  'every job fails': { failing: 1, startLines: 0, isBad: true },
  'half of the jobs fail': { failing: 0.5, startLines: 0, isBad: true },
  unchanged: { failing: usualFailing, startLines: 0, isBad: false },
  'warnings at the start': { failing: usualFailing, startLines: 600, isBad: false },
  'database down for 10 minutes': {
    failing: usualFailing,
    startLines: 0,
    isDatabaseDown: (ms) => ms < 10 * MINUTE,
    isBad: false
  }
}

export interface WorkerRun {
  readonly isHalted: boolean
  /** How long the new version took jobs before its first rollback; null without one. */
  readonly stoppedMs: number | null
}

/** The first node of a rollout, with 0.5 to 10 jobs a second. Odd seeds have a web process too. */
export function runWorker(worker: Worker, seed: number): WorkerRun {
  const random = new SeededRandom(seed)
  const jobs = Math.round(5 * 20 ** random.next())
  const node = new AnalysedNode({ isPaced: true })
  const serve = (failing: number, extra = 0): void => {
    const failed = Array.from({ length: jobs }).filter(() => random.next() < failing).length
    const errorLines = failed + extra
    const hasWeb = seed % 2 === 1
    const usage = { cpuMs: 200, errorLines, processErrorLines: hasWeb ? errorLines : 0 }
    node.serve({ usage, routes: hasWeb ? { 'GET /': route(100) } : {} }, 10 * SECOND, false)
  }
  while (node.nowMs < 30 * MINUTE) serve(usualFailing)
  let [isNew, sinceMs, stoppedMs] = [true, 0, null as number | null]
  node.upgrade()
  while (sinceMs + node.nowMs < HOUR && node.analysis.state !== 'failed') {
    const { state } = node.analysis
    if (state === 'regressed' || state === 'retrying') {
      sinceMs += node.nowMs
      stoppedMs ??= sinceMs
      isNew = state === 'retrying'
      if (isNew) node.upgrade()
      else node.rollBack()
    }
    const isDown = worker.isDatabaseDown?.(sinceMs + node.nowMs) === true
    const startLines = isNew && node.nowMs < MINUTE ? worker.startLines / 6 : 0
    serve(isDown ? 1 : isNew ? worker.failing : usualFailing, startLines)
  }
  return { isHalted: node.analysis.state === 'failed', stoppedMs }
}
