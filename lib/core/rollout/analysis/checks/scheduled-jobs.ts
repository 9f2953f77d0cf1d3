/** Blocks the rollout while a scheduled job that used to succeed keeps failing. Nothing waits for a run. */
import * as json from '../../../records/json-format.ts'
import type { Analysis } from '../analysis.ts'
import { mayBlock } from '../blame.ts'
import type { Check, CheckWindow } from './check.ts'

/** The jobs whose last run on the old version succeeded, with the release's latest run and its failures in a row. */
const format = json.struct({
  jobs: json.withDefault(
    json.array(json.struct({ name: json.string, dueMs: json.number, failures: json.count })),
    []
  )
})

declare module '../analysis.ts' {
  interface CheckStates extends json.Infer<typeof format> {}
}

/** A single run can fail for any reason. */
const failuresToBlock = 2

export const jobCheck: Check<json.Infer<typeof format>> = {
  format,
  begin: ({ retried, workingJobs }) => ({
    jobs: retried?.jobs ?? workingJobs.map((name) => ({ name, dueMs: 0, failures: 0 }))
  }),
  observe: observeJobs,
  hold: ({ jobs }) => {
    const job = jobs.find(({ failures }) => failures >= failuresToBlock)
    return job ? `the scheduled job ${job.name} keeps failing since the upgrade` : null
  },
  isWatching: ({ jobs }) => jobs.length > 0,
  needsShortWindows: ({ jobs }) => jobs.some(({ failures }) => failures > 0),
  end: () => ({ jobs: [] })
}

function observeJobs(analysis: Analysis, { jobRuns, context }: CheckWindow): Analysis {
  if (analysis.jobs.length === 0) return analysis
  if (!mayBlock('job', context)) return { ...analysis, jobs: [] }
  const jobs = analysis.jobs.map((job) => {
    const run = jobRuns.find(({ name, dueMs }) => name === job.name && dueMs !== job.dueMs)
    return run ? { ...job, dueMs: run.dueMs, failures: run.hasFailed ? job.failures + 1 : 0 } : job
  })
  return { ...analysis, jobs }
}
