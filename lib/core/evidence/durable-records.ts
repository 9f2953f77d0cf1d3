/** Selects the evidence that is kept on disk, so that an outcome outlives the nodes that saw it. */
import type { Bytes } from '../base/bytes.ts'
import { orNull } from '../base/errors.ts'
import { decodeEvidence } from '../records/evidence/envelope.ts'
import { EVIDENCE, type Evidence } from '../records/evidence/types.ts'
import { compareOrder } from '../trust/state/release-order.ts'
import type { RolloutEvidence } from './reports/rollout-evidence.ts'
import type { FinalVerdicts } from './reports/verdict-set.ts'
import type { PersistedRecord } from './roles/types.ts'
import type { TrialReport } from './change-trials.ts'

/** For each channel: the release in service, and those to which rollbacks would return. */
const completedKept = 4
const releasesKept = 32
const membershipPrefix = 0x75

export class DurableRecords {
  #roles: readonly PersistedRecord[] = []
  #verdicts: readonly Bytes[] = []
  #records: readonly PersistedRecord[] = []

  /** The records of roles, then final verdicts, results of trials, and the memberships that peers need to accept them. */
  select(
    roles: readonly PersistedRecord[],
    rollouts: readonly RolloutEvidence[],
    trials: readonly Pick<TrialReport, 'key' | 'wire'>[],
    membershipOf: (key: Bytes) => Bytes | null
  ): readonly PersistedRecord[] {
    const finals = [...recentOutcomes(rollouts), ...trials]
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

function recentOutcomes(rollouts: readonly RolloutEvidence[]): FinalVerdicts['halted'] {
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
      return [...completed, ...halted]
    })
}

export function isVerdict(wire: Bytes): boolean {
  return wire[0] === 0x01 && wire[1] === EVIDENCE.verdict
}

function isTrial(wire: Bytes): boolean {
  return wire[0] === 0x01 && wire[1] === EVIDENCE.trial
}

/** Sorts stored records by kind. Damaged verdicts are left out. */
export function splitRecords(
  records: readonly PersistedRecord[],
  network: Bytes
): {
  readonly memberships: readonly Bytes[]
  readonly verdicts: readonly Evidence[]
  readonly trials: readonly Bytes[]
  readonly others: readonly PersistedRecord[]
} {
  const wires = records.map(({ wire }) => wire)
  const verdicts = wires
    .filter(isVerdict)
    .flatMap((wire) => orNull(() => decodeEvidence(wire, network)) ?? [])
  return {
    memberships: wires.filter((wire) => wire[0] === membershipPrefix),
    verdicts,
    trials: wires.filter(isTrial),
    others: records.filter(
      ({ wire }) => wire[0] !== membershipPrefix && !isVerdict(wire) && !isTrial(wire)
    )
  }
}
