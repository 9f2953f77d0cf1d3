/** Seeded queue workers under the canary analysis, for its tests and for `npm run bench -- gate`. */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { Activity } from '../../../lib/core/rollout/analysis/checks/processes/idle-workers.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { AnalysedNode, route } from './analysis.ts'
import { activityAt, queues, type QueueProfile } from './queues.ts'

/** Tells for the time since the upgrade, which is negative before it, whether jobs arrive. */
type Arrivals = (sinceUpgradeMs: number) => boolean

interface Worker {
  /** The share of jobs that fail in the new version. */
  readonly failing?: number
  /** Error lines in its first minute. */
  readonly startLines?: number
  readonly takesNoJobs?: true
  /** For so long after each upgrade, the old worker holds a lock that the new one needs. */
  readonly lockMs?: number
  /** What a job costs in the new version. */
  readonly job?: (usual: QueueProfile['job']) => QueueProfile['job']
  readonly arrivals?: (random: SeededRandom) => Arrivals
  /** The new version does the waiting jobs at this interval, and logs one line for each batch. */
  readonly batchMs?: number
  /** Its failed jobs are logged in the app's own words, below the level ERROR. */
  readonly logsWords?: true
  /** When the database is down, in the time since the upgrade. */
  readonly outage?: (random: SeededRandom) => { readonly fromMs: number; readonly forMs: number }
  /** The old version waits for the database without printing anything. */
  readonly isOldSilent?: true
  readonly isBad: boolean
}

const usualFailing = 0.01
const historyMs = 30 * MINUTE
const cpuTickMs = 10

export function exponential(random: SeededRandom, mean: number): number {
  return -mean * Math.log(1 - random.next())
}

/** Bursts and pauses of random length, with means between half a minute and ten minutes. */
function bursts(random: SeededRandom): Arrivals {
  const meanMs = (): number => 30 * SECOND * 20 ** random.next()
  const [burstMs, pauseMs] = [meanMs(), meanMs()]
  let [isBurst, untilMs] = [false, -historyMs]
  return (ms) => {
    while (ms >= untilMs) {
      isBurst = !isBurst
      untilMs += exponential(random, isBurst ? burstMs : pauseMs)
    }
    return isBurst
  }
}

/** It begins in the first three minutes, where it can look most like a bad release. */
function outageOf(forMs: number): Worker {
  return { outage: (random) => ({ fromMs: 3 * MINUTE * random.next(), forMs }), isBad: false }
}

export const workers: Readonly<Record<string, Worker>> = {
  'every job fails': { failing: 1, isBad: true },
  'half of the jobs fail': { failing: 0.5, isBad: true },
  'takes no jobs': { takesNoJobs: true, isBad: true },
  'every job fails, logged as a warning': { failing: 1, logsWords: true, isBad: true },
  unchanged: { isBad: false },
  'warnings at the start': { startLines: 600, isBad: false },
  'database down for 10 minutes': {
    outage: () => ({ fromMs: 0, forMs: 10 * MINUTE }),
    isBad: false
  },
  'database down for 20 seconds': outageOf(20 * SECOND),
  'database down for a minute': outageOf(MINUTE),
  'database down for 2 minutes': outageOf(2 * MINUTE),
  'database down for 30 minutes, logged as a warning': {
    ...outageOf(30 * MINUTE),
    logsWords: true
  },
  'database down for 30 minutes, old version silent': {
    ...outageOf(30 * MINUTE),
    isOldSilent: true
  },
  'a batch every 10 seconds': { batchMs: 10 * SECOND, isBad: false },
  'a batch every minute': { batchMs: MINUTE, isBad: false },
  "waits 5 minutes for the old worker's lock": { lockMs: 5 * MINUTE, isBad: false },
  "waits 20 minutes for the old worker's lock": { lockMs: 20 * MINUTE, isBad: false },
  'bursty queue': { arrivals: bursts, isBad: false },
  'queue empty from the upgrade on': { arrivals: () => (ms) => ms < 0, isBad: false },
  'quieter logs': {
    job: (job) => ({ ...job, lines: 0, cpuMs: job.cpuMs - 0.5 * job.lines }),
    isBad: false
  },
  'a tenth of the CPU time': { job: (job) => ({ ...job, cpuMs: job.cpuMs / 10 }), isBad: false }
}

export interface WorkerRun {
  readonly isHalted: boolean
  /** How long the new version took jobs before its first rollback; null without one. */
  readonly stoppedMs: number | null
  /** The same until the node first asked the signers. */
  readonly askedMs?: number | null
}

/** Jobs arrive at random. CPU time varies with the machine's load, and is counted in ticks. */
function noisyActivity(
  random: SeededRandom,
  profile: QueueProfile,
  rate: number,
  durationMs: number
): Activity {
  const gapMs = (): number => exponential(random, SECOND / rate)
  let jobs = 0
  for (let ms = gapMs(); ms < durationMs; ms += gapMs()) jobs++
  const activity = activityAt(profile, (jobs * SECOND) / durationMs, durationMs)
  const ticks = (activity.cpuMs * (0.7 + 0.6 * random.next())) / cpuTickMs
  return { ...activity, cpuMs: cpuTickMs * Math.floor(ticks + random.next()) }
}

/** A batch reads every job, and otherwise costs as much as one job and a tenth of the others. */
function batchActivity(
  profile: QueueProfile,
  rate: number,
  batchMs: number,
  [fromMs, toMs]: readonly [number, number]
): Activity {
  const lines = Math.floor(toMs / batchMs) - Math.floor(fromMs / batchMs)
  const jobs = (lines * rate * batchMs) / SECOND
  const costOf = (count: number) =>
    activityAt(profile, (count * SECOND) / (toMs - fromMs), toMs - fromMs)
  // A worker whose input Linux does not count is recognised only if its line gives the batch's size.
  const batchLines = profile.job.readBytes === 0 ? lines : 0
  return { ...costOf(lines + jobs / 10), readBytes: costOf(jobs).readBytes, lines, batchLines }
}

/** The first node of a rollout, with 0.5 to 10 jobs a second. Odd seeds have a web process too. */
export function runWorker(worker: Worker, seed: number): WorkerRun {
  const random = new SeededRandom(seed)
  const jobs = Math.round(5 * 20 ** random.next())
  const profiles: readonly QueueProfile[] = Object.values(queues)
  const usual = profiles[(seed >> 1) % profiles.length]!
  const changed = { ...usual, job: worker.job?.(usual.job) ?? usual.job }
  const arrives = worker.arrivals?.(random) ?? (() => true)
  const { fromMs = 0, forMs = 0 } = worker.outage?.(random) ?? {}
  const node = new AnalysedNode({ isPaced: true })
  const serve = (isNew: boolean, atMs: number): void => {
    const { failing = usualFailing, startLines = 0, takesNoJobs = false } = isNew ? worker : {}
    const isDown = atMs >= fromMs && atMs < fromMs + forMs
    const isWaiting = isDown && !isNew && worker.isOldSilent === true
    const share = isDown ? 1 : failing
    const isLocked = isNew && node.nowMs < (worker.lockMs ?? 0)
    const taken = arrives(atMs) && !takesNoJobs && !isLocked && !isWaiting ? jobs : 0
    const failed = Array.from({ length: taken }).filter(() => random.next() < share).length
    const errorLines = failed + (node.nowMs < MINUTE ? startLines / 6 : 0)
    const hasWeb = seed % 2 === 1
    const wordLines = worker.logsWords ? errorLines : 0
    const ofWorker = hasWeb && { processErrorLines: errorLines, processWordLines: wordLines }
    const usage = { cpuMs: 200, errorLines, wordLines, ...ofWorker }
    const measure = (ms: number) => {
      const activity =
        isNew && worker.batchMs !== undefined
          ? batchActivity(usual, taken / 10, worker.batchMs, [node.nowMs, node.nowMs + ms])
          : noisyActivity(random, isNew ? changed : usual, taken / 10, ms)
      const errors = (errorLines * ms) / (10 * SECOND)
      // A worker is not measured while it starts.
      return node.nowMs === 0
        ? {}
        : { worker: { ...activity, errors, lines: activity.lines + errors } }
    }
    const routes = hasWeb ? { 'GET /': route(100) } : {}
    node.serve({ usage, workers: measure, routes, hasOldWorkers: isLocked }, 10 * SECOND, false)
  }
  while (node.nowMs < historyMs) serve(false, node.nowMs - historyMs)
  let [isNew, sinceMs, stoppedMs] = [true, 0, null as number | null]
  let askedMs: number | null = null
  node.upgrade()
  while (sinceMs + node.nowMs < HOUR && node.analysis.state !== 'failed') {
    const { state, question } = node.analysis
    if (question !== null) askedMs ??= sinceMs + node.nowMs
    if (state === 'regressed' || state === 'retrying') {
      sinceMs += node.nowMs
      stoppedMs ??= sinceMs
      isNew = state === 'retrying'
      if (isNew) node.upgrade()
      else node.rollBack()
    }
    serve(isNew, sinceMs + node.nowMs)
  }
  return { isHalted: node.analysis.state === 'failed', stoppedMs, askedMs }
}

/** The broken rule, if any: a good worker is never halted, and a bad one is in one of three runs. */
export function playWorker(seed: number): string | null {
  const all = Object.entries(workers)
  const [name, worker] = all[seed % all.length]!
  const isHalted = [0, 1, 2].some((run) => runWorker(worker, 3 * seed + run).isHalted)
  return isHalted === worker.isBad ? null : `${name}: ${isHalted ? 'halted' : 'not halted'}`
}
