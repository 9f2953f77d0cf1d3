/**
 * Selects the signed records that are kept on disk, so that a rollout's outcome outlives the nodes that saw
 * it. These are mainly verdicts, in which a node says that a rollout has completed or halted. A trial is a
 * node's test of changed variables. Records of roles come from signers, builders and other listed keys.
 */

import { fromChars, type Bytes } from '../base/bytes.ts'
import { orNull } from '../base/errors.ts'
import { decodeEvidence } from '../records/evidence/envelope.ts'
import { EVIDENCE, type Evidence } from '../records/evidence/types.ts'
import { compareOrder } from '../trust/state/release-order.ts'
import type { RolloutEvidence } from './reports/rollout-evidence.ts'
import { recordsOf, type FinalVerdict } from './reports/verdict-set.ts'
import type { PersistedRecord } from './roles/types.ts'
import type { TrialReport } from './change-trials.ts'
import type { StageReport } from './reports/reporter.ts'

/** Verdicts are kept for this many completed releases per channel: the newest, and rollback targets. */
const completedKept = 4
const releasesKept = 32
/** Per channel, reports are kept for this many rollouts whose nodes may be offline for days. */
const reportedKept = 2
const membershipPrefix = 0x75

export class DurableRecords {
  #roles: readonly PersistedRecord[] = []
  #verdicts: readonly Bytes[] = []
  #records: readonly PersistedRecord[] = []

  /** The records of roles, the memberships that peers need to accept the rest, then verdicts and reports. */
  select(
    roles: readonly PersistedRecord[],
    rollouts: readonly RolloutEvidence[],
    trials: readonly Pick<TrialReport, 'key' | 'wire'>[],
    membershipOf: (key: Bytes) => Bytes | null
  ): readonly PersistedRecord[] {
    const finals = [...recentOutcomes(rollouts), ...trials, ...intermittentReports(rollouts)]
    const verdicts = finals.map(({ wire }) => wire)
    const isSame =
      verdicts.length === this.#verdicts.length &&
      verdicts.every((wire, i) => wire === this.#verdicts[i])
    if (roles === this.#roles && isSame) return this.#records
    const memberships = new Set(finals.flatMap(({ key }) => membershipOf(key) ?? []))
    const outcomes = [...memberships, ...verdicts].map((wire) => ({ wire, receivedMs: 0 }))
    this.#roles = roles
    this.#verdicts = verdicts
    return (this.#records = [...roles, ...outcomes])
  }
}

function recentOutcomes(rollouts: readonly RolloutEvidence[]): readonly FinalVerdict[] {
  const counts = new Map<string, { releases: number; completed: number }>()
  return rollouts
    .filter(({ verdicts }) => verdicts.version > 0)
    .toSorted((a, b) => compareOrder(b.rollout.known.body, a.rollout.known.body))
    .flatMap(({ rollout, verdicts }) => {
      const { channel } = rollout.known.body
      const count = counts.get(channel) ?? { releases: 0, completed: 0 }
      if (count.releases >= releasesKept || count.completed >= completedKept) return []
      const { completed, halted } = verdicts.finals()
      count.releases++
      if (halted.length === 0 && completed.length > 0) count.completed++
      counts.set(channel, count)
      return recordsOf({ completed, halted })
    })
}

function intermittentReports(
  rollouts: readonly RolloutEvidence[]
): readonly Pick<TrialReport, 'key' | 'wire'>[] {
  const counts = new Map<string, number>()
  return rollouts
    .filter((evidence) => evidence.rollout.rules.isIntermittent && evidence.isReported)
    .toSorted((a, b) => compareOrder(b.rollout.known.body, a.rollout.known.body))
    .flatMap((evidence) => {
      const { channel } = evidence.rollout.known.body
      const count = counts.get(channel) ?? 0
      counts.set(channel, count + 1)
      return count < reportedKept ? evidence.reporters() : []
    })
    .filter(({ arm, conflict }) => arm === 'canary' && !conflict)
    .map(({ key, live }) => {
      // The same array each time, so that `select` can tell that nothing has changed.
      const wire = reportWires.get(live) ?? fromChars(live.chars)
      reportWires.set(live, wire)
      return { key, wire }
    })
}

const reportWires = new WeakMap<StageReport, Bytes>()

export function isVerdict(wire: Bytes): boolean {
  return wire[0] === 0x01 && wire[1] === EVIDENCE.verdict
}

/** Whether it is a member's result, which is restored like one that a peer sends. */
function isResult(wire: Bytes): boolean {
  const types: readonly unknown[] = [EVIDENCE.trial, EVIDENCE.enrol, EVIDENCE.outcome]
  return wire[0] === 0x01 && types.includes(wire[1])
}

/** Sorts stored records by kind. Damaged verdicts are left out. */
export function splitRecords(
  records: readonly PersistedRecord[],
  network: Bytes
): {
  readonly memberships: readonly Bytes[]
  readonly verdicts: readonly Evidence[]
  readonly results: readonly Bytes[]
  readonly others: readonly PersistedRecord[]
} {
  const wires = records.map(({ wire }) => wire)
  const verdicts = wires
    .filter(isVerdict)
    .flatMap((wire) => orNull(() => decodeEvidence(wire, network)) ?? [])
  return {
    memberships: wires.filter((wire) => wire[0] === membershipPrefix),
    verdicts,
    results: wires.filter(isResult),
    others: records.filter(
      ({ wire }) => wire[0] !== membershipPrefix && !isVerdict(wire) && !isResult(wire)
    )
  }
}
