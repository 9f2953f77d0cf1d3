import { availableParallelism, cpus } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'

/** One more than two cores can run, because most tests wait for part of their time. */
const minJobs = 3
/** Bounds memory use: each job may start a fleet of nodes. */
const maxJobs = Math.min(8, 2 * availableParallelism() + 1)
/** Processors that must have been idle during the last sample before another job starts. */
const minIdle = 0.5
const sampleMs = 750

/**
 * Starts the jobs in order. Many tests mostly wait, so concurrency grows while processors are idle.
 * It shrinks on a busy machine, which keeps the tests away from their timeouts.
 */
export async function runAll(jobs: readonly (() => Promise<void>)[]): Promise<void> {
  const running = new Set<Promise<void>>()
  const idle = new IdleMeter()
  const canStart = (): boolean =>
    running.size < minJobs || (running.size < maxJobs && idle.sample() >= minIdle)
  for (const job of jobs) {
    while (!canStart()) await Promise.race([...running, sleep(sampleMs / 5)])
    const started: Promise<void> = job().finally(() => running.delete(started))
    running.add(started)
  }
  await Promise.all(running)
}

class IdleMeter {
  #atMs = performance.now()
  #idleMs = totalIdleMs()

  /** The mean number of idle processors since the last sample; 0 if that was too recent. */
  sample(): number {
    const atMs = performance.now()
    if (atMs - this.#atMs < sampleMs) return 0
    const idleMs = totalIdleMs()
    const idle = (idleMs - this.#idleMs) / (atMs - this.#atMs)
    this.#atMs = atMs
    this.#idleMs = idleMs
    return idle
  }
}

function totalIdleMs(): number {
  return cpus().reduce((sum, { times }) => sum + times.idle, 0)
}
