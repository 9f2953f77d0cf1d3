/** The rows of `npm run bench -- gate` for queue workers, which are judged by output, activity and crashes. */
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { crashingWorkers, runCrashingWorker } from '../../support/core/crashing-workers.ts'
import { runWorker, workers, type WorkerRun } from '../../support/core/workers.ts'

export const workersHeading = `queue workers on the first node, in % and with the median seconds until then
| worker | halted | rolled back | seconds | asked | seconds |
| --- | ---: | ---: | ---: | ---: | ---: |`

const rows = [
  ...Object.entries(workers).map(([name, worker]) => ({
    name,
    worker,
    run: (seed: number) => runWorker(worker, seed)
  })),
  ...Object.entries(crashingWorkers).map(([name, worker]) => ({
    name,
    worker,
    run: (seed: number) => runCrashingWorker(worker, seed)
  }))
]

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? NaN
}

/** Each row, and the target that it misses, if any. */
export function workerRows(seed: number, runs: number) {
  return rows.map(({ name, worker, run }) => {
    const results: WorkerRun[] = Array.from({ length: runs }, (_, i) => run(seed + i))
    const halted = results.filter(({ isHalted }) => isHalted).length
    const percent = (count: number): number => Number(((100 * count) / runs).toFixed(1))
    const cells = (['stoppedMs', 'askedMs'] as const).flatMap((event) => {
      const times = results.flatMap((result) => result[event] ?? [])
      return [percent(times.length), times.length === 0 ? '' : median(times) / SECOND]
    })
    // A question stops the rollout as a rollback does.
    const foundMs = median(results.flatMap(({ askedMs, stoppedMs }) => askedMs ?? stoppedMs ?? []))
    const isMet = worker.isBad ? halted >= 0.95 * runs && foundMs < 3 * MINUTE : halted === 0
    return {
      text: `| ${name} | ${percent(halted)} | ${cells.join(' | ')} |`,
      missed: isMet ? null : `workers/${name}: ${percent(halted)} % of them were halted`
    }
  })
}
