/** Crash recovery of real daemon processes. */
import test from 'brittle'
import { runCrashCase } from '../crash/process-runner.ts'

test(
  'a daemon killed at every edge of a migration ends on the new version (S67)',
  { timeout: 180_000 },
  async (t) => {
    const edges = [1, 2, 3, 4, 6, 7, 8, 9, 10, 11, 13, 14, 15, 17, 18]
    const kills = edges.map((edge) => `${edge}:1`)
    t.is(await runCrashCase({ from: 'stateful1', to: 'stateful2', end: 'stateful2', kills }), null)
  }
)

test(
  'a daemon killed throughout a rehearsal repeats it and ends on the new version',
  { timeout: 180_000 },
  async (t) => {
    const kills = [7, 8, 9, 10, 11, 13].map((edge) => `${edge}:1`)
    t.is(
      await runCrashCase({ from: 'good', to: 'better', end: 'better', shadow: true, kills }),
      null
    )
  }
)

test(
  'a daemon killed throughout a baseline restart keeps its version',
  { timeout: 180_000 },
  async (t) => {
    const kills = [6, 13, 14, 15, 16, 17].map((edge) => `${edge}:1`)
    t.is(await runCrashCase({ from: 'good', to: 'good', end: 'good', kills }), null)
  }
)

test(
  'a daemon killed during a rollback ends on the old version',
  { timeout: 180_000 },
  async (t) => {
    const kills = ['15:1', '31:1', '33:1', '30:1']
    const crashCase = { from: 'good', to: 'exiting', end: 'good', varies: true, kills } as const
    t.is(await runCrashCase(crashCase), null)
  }
)
