/** What real queue workers use, rounded from readings of `/proc` with the apps in `fixtures/examples`. */
import { SECOND } from '../../../lib/core/base/units.ts'
import type { Activity } from '../../../lib/core/rollout/analysis/checks/processes/idle-workers.ts'

type Cost = Pick<Activity, 'cpuMs' | 'readBytes' | 'waits' | 'lines'>

export interface QueueProfile {
  /** Polls and heartbeats, per second. */
  readonly idle: Cost
  readonly job: Cost
}

export const queues = {
  sidekiq: {
    idle: { cpuMs: 1.4, readBytes: 230, waits: 2.7, lines: 0 },
    job: { cpuMs: 5.5, readBytes: 0, waits: 4.5, lines: 2 }
  },
  celery: {
    idle: { cpuMs: 1.9, readBytes: 0, waits: 2.4, lines: 0 },
    job: { cpuMs: 6, readBytes: 1_050, waits: 6.6, lines: 2 }
  },
  laravel: {
    idle: { cpuMs: 0.25, readBytes: 0, waits: 0.8, lines: 0 },
    job: { cpuMs: 1.9, readBytes: 0, waits: 9, lines: 2 }
  },
  bullmq: {
    idle: { cpuMs: 0.7, readBytes: 5, waits: 1.1, lines: 0 },
    job: { cpuMs: 10, readBytes: 710, waits: 8.3, lines: 0 }
  }
} as const satisfies Record<string, QueueProfile>

/** With `rate` jobs a second, which `instances` share. */
export function activityAt(
  { idle, job }: QueueProfile,
  rate: number,
  durationMs: number,
  instances = 1
): Activity {
  const used = (key: keyof Cost): number =>
    ((instances * idle[key] + rate * job[key]) * durationMs) / SECOND
  return {
    durationMs,
    instanceMs: instances * durationMs,
    cpuMs: used('cpuMs'),
    readBytes: used('readBytes'),
    waits: used('waits'),
    lines: used('lines'),
    batchLines: 0,
    errors: 0
  }
}
