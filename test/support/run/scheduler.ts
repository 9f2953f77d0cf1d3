import { availableParallelism, cpus, getPriority } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'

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

/** For each core, however little CPU time the services use. */
const maxServices = 3
/** While this share of the CPU time is spare, a further service does not delay the others. */
const minSpareShare = 0.4
/** Longer than the pauses within a test's start. */
const sampleMs = 3_000

interface Machine {
  readonly cores: number
  /** Watches for a while, and returns the share of CPU time that no test with deadlines used. */
  readonly spareShare: () => Promise<number>
}

const thisMachine: Machine = { cores: Math.min(maxCores, availableParallelism()), spareShare }

/**
 * Starts the jobs of each lane in order. The lanes run side by side. While the running services only
 * wait, further ones start, one at a time.
 */
export async function runAll(jobs: readonly Job[], machine = thisMachine): Promise<void> {
  const { cores } = machine
  const waiting = new Set(jobs)
  const running = new Map<Job, Promise<void>>()
  const count = (lane: Lane): number =>
    [...running.keys()].filter((job) => job.lane === lane).length
  const limits: Readonly<Record<Lane, () => number>> = {
    fleet: () => maxFleets,
    service: () => cores + ([...waiting, ...running.keys()].some(isCompute) ? 1 : 2),
    compute: () => cores + (count('compute') === running.size ? 1 : 0)
  }
  const start = (job: Job): void => {
    waiting.delete(job)
    running.set(
      job,
      job.run().finally(() => running.delete(job))
    )
  }
  let sample = machine.spareShare()
  for (;;) {
    for (const job of waiting) if (count(job.lane) < limits[job.lane]()) start(job)
    if (running.size === 0) return
    const spare = await Promise.race([...running.values(), sample])
    if (typeof spare !== 'number') continue
    const next = [...waiting].find(({ lane }) => lane === 'service')
    if (next && spare >= minSpareShare && count('service') < maxServices * cores) start(next)
    sample = machine.spareShare()
  }
}

async function spareShare(): Promise<number> {
  const before = cpuTimes()
  await sleep(sampleMs, undefined, { ref: false })
  const after = cpuTimes()
  return (after.spare - before.spare) / (after.total - before.total)
}

/** Computing tests count as `nice` time, and so do all tests if the runner has a low priority. */
function cpuTimes(): { readonly spare: number; readonly total: number } {
  const sums = { spare: 0, total: 0 }
  for (const { times } of cpus()) {
    sums.spare += times.idle + (getPriority() > 0 ? 0 : times.nice)
    sums.total += times.idle + times.nice + times.user + times.sys + times.irq
  }
  return sums
}

function isCompute({ lane }: Job): boolean {
  return lane === 'compute'
}
