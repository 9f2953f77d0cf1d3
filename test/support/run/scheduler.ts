import { availableParallelism } from 'node:os'

/**
 * A `fleet` starts several daemons. A `service` test mostly waits for processes and sockets.
 * A `compute` test only needs CPU time, and takes what the others leave.
 */
export type Lane = 'fleet' | 'service' | 'compute'

export interface Job {
  readonly lane: Lane
  readonly run: () => Promise<void>
}

/** More fleets than this delay each other's daemons past the deadlines of their plans. */
const maxFleets = 2
/** Bounds memory use. */
const maxCores = 4

/** Starts the jobs of each lane in order. The lanes run side by side. */
export async function runAll(
  jobs: readonly Job[],
  cores = Math.min(maxCores, availableParallelism())
): Promise<void> {
  const waiting = new Set(jobs)
  const running = new Map<Job, Promise<void>>()
  const count = (lane: Lane): number =>
    [...running.keys()].filter((job) => job.lane === lane).length
  const limits: Readonly<Record<Lane, () => number>> = {
    fleet: () => maxFleets,
    service: () => cores + ([...waiting, ...running.keys()].some(isCompute) ? 1 : 2),
    compute: () => cores + (count('compute') === running.size ? 1 : 0)
  }
  while (waiting.size + running.size > 0) {
    for (const job of waiting) {
      if (count(job.lane) >= limits[job.lane]()) continue
      waiting.delete(job)
      running.set(
        job,
        job.run().finally(() => running.delete(job))
      )
    }
    await Promise.race(running.values())
  }
}

function isCompute({ lane }: Job): boolean {
  return lane === 'compute'
}
