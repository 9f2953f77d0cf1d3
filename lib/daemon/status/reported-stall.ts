/** Reports a rollout as stalled once a failure that may be an outage has delayed it for long. */
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { graceMs } from '../../core/problems/facts.ts'
import { UnresolvedFindings, unresolvedMs } from '../../core/problems/unresolved-findings.ts'
import type { StatusReport } from '../../core/records/status-report.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { KnownStatus } from '../../net/gossip/status/status-table.ts'

interface StallSources {
  readonly ownKey: Bytes
  readonly steadyMs: () => number
  readonly members: () => readonly KnownStatus[]
  readonly resumeOf: (release: Bytes) => number
}

const runningPhases: ReadonlySet<string> = new Set(['filling', 'baking', 'hold'])

/**
 * Publishers before 0.30.0 do not know such failures, but end `--wait` when most nodes report a
 * stall. Only the status changes, so the rollout goes on as soon as the failure ends.
 */
export class ReportedStall {
  readonly #sources: StallSources
  readonly #findings = new UnresolvedFindings()

  constructor(sources: StallSources) {
    this.#sources = sources
  }

  /** The `rollout` field to publish with this node's report. */
  rolloutOf(own: StatusReport, canaries: number): StatusReport['rollout'] {
    const { rollout } = own
    if (rollout === null || !runningPhases.has(rollout.phase)) return rollout
    const { ownKey, steadyMs, members, resumeOf } = this.#sources
    const others = members().filter(({ key, ageMs }) => ageMs < graceMs && !equal(key, ownKey))
    // A node without faults adds nothing.
    const nodes = [own, ...others.map(({ report }) => report)]
      .filter(({ faults }) => faults !== undefined)
      .map((report) => ({
        ...report,
        release: report.running && toZ32(report.running),
        rollout: report.rollout && { release: toZ32(report.rollout.release) }
      }))
    const view = { canaries, resume: resumeOf(rollout.release) }
    const observed = { release: toZ32(rollout.release), nodes, view }
    const { failureMs } = this.#findings.observe(observed, rollout.phase, steadyMs())
    return failureMs < unresolvedMs.whileWaiting ? rollout : { ...rollout, phase: 'stalled' }
  }
}
