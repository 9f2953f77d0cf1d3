/** Summarizes a rollout decision for an app. */
import { equal, toHex } from '../../core/base/bytes.ts'
import { selectArtifact } from '../../core/rollout/decide/select-artifact.ts'
import { lacksReporters, noReportersText } from '../subscribe/missing-reporters.ts'
import { toReleaseInfo } from '../subscribe/release-info.ts'
import type { Reconciled } from '../subscribe/subscription-node.ts'
import { permission } from '../../core/trust/queries/release-permission.ts'
import { findHeldRelease } from '../../core/trust/state/derive-state.ts'
import { admittedReleases, compareOrder } from '../../core/trust/state/release-order.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import type { CheckResult } from './types.ts'

export function toCheckResult({ input, decision }: Reconciled): CheckResult {
  const { trustState, self, node } = input
  const { act, about, halted } = decision
  const running = node.running && findHeldRelease(trustState, node.running)
  const newer = admittedReleases(trustState, self.channel).filter(
    ({ body }) => running === null || compareOrder(body, running.body) > 0
  )
  const due = act.tag === 'upgrade' ? newer.find(({ id }) => equal(id, act.release)) : undefined
  if (due !== undefined) {
    const release = toReleaseInfo(due, self.platform)
    return { status: 'available', release, reason: 'the release may be installed now' }
  }
  const excluded = new Set([...halted, ...node.quarantine.map(({ release }) => release)].map(toHex))
  const pending = newer.filter(
    ({ id, body }) =>
      !excluded.has(toHex(id)) && selectArtifact(body.artifacts, self.platform).artifact !== null
  )
  const evaluated = pending.find(({ id }) => about !== null && equal(id, about))
  const awaited = evaluated ?? pending[0]
  if (awaited === undefined) {
    const reason =
      running !== null && halted.some((id) => equal(id, running.id))
        ? 'the installed release was halted, and there is no replacement yet'
        : newer.length === 0
          ? 'there is no newer release'
          : `newer releases were halted, failed here or are not for ${self.platform}`
    return { status: 'up-to-date', release: null, reason }
  }
  const unmet = evaluated && decision.conditions.find(({ ok }) => ok === false)?.text
  const isFollower = input.pool.seatOf(self.nodeKey) === null && decision.view.small
  const isUnplaced = decision.conditions.find(({ ok }) => ok === false)?.id === 'place'
  const reason = lacksReporters(input, decision)
    ? noReportersText
    : isFollower && isUnplaced
      ? 'installations without an invite wait until the members have completed the rollout'
      : (unmet ?? 'an earlier rollout has not ended')
  return { status: 'not-your-turn', release: toReleaseInfo(awaited, self.platform), reason }
}

/** Whether the fleet or the signers stopped a release, or its signatures are no longer valid. */
export function isWithdrawn({ input, decision }: Reconciled, release: string): boolean {
  const id = fromZ32(release)
  const known = findHeldRelease(input.trustState, id)
  if (known === null) return true
  const { have, need } = permission(input.trustState, known)
  return have < need || decision.halted.some((other) => equal(other, id))
}

/** Whether a release that was due must now wait: paused, braked, below a floor or about to halt. */
export function isBlocked({ decision }: Reconciled, release: string): boolean {
  const id = fromZ32(release)
  if (decision.memory.runs[toHex(id)]?.phase === 'pending-halt') return true
  if (decision.about === null || !equal(decision.about, id)) return false
  const blocking = ['floor', 'pause', 'brake', 'attestations', 'equal']
  return decision.conditions.some((entry) => entry.ok === false && blocking.includes(entry.id))
}
