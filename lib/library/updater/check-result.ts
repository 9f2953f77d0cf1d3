/**
 * Turns a rollout decision into the result of the updater's `check`: a status, and a reason that users can
 * read.
 */

import { equal } from '../../core/base/bytes.ts'
import type { Condition } from '../../core/rollout/state/decision.ts'
import { includesId } from '../../core/rollout/state/input.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import { lacksReporters } from '../subscribe/fleet-report.ts'
import { newerReleases } from '../subscribe/notices.ts'
import { toReleaseInfo } from '../subscribe/release-info.ts'
import type { Reconciled } from '../subscribe/subscription-node.ts'
import type { CheckResult } from './types.ts'

/** The texts of these conditions are written for operators, and an app shows its reason to users. */
const plainReasons: Partial<Record<Condition['id'], string>> = {
  place: 'the rollout has not reached this installation yet',
  shadow: 'the release is being tested on other installations first',
  gate: 'the rollout is blocked for now',
  jitter: 'the release will be available here within a short time'
}

/** An installation without an invite may wait for days, so it does not get the text about a short time. */
function plainReason({ id, kind, text }: Condition): string {
  return plainReasons[kind === 'follower-turn' ? 'place' : id] ?? text
}

/** Summarizes a rollout decision for an app. */
export function toCheckResult({ input, decision }: Reconciled): CheckResult {
  const { trustState, self, node } = input
  const { act, about, halted } = decision
  const running = node.running && findStoredRelease(trustState, node.running)
  const admitted = admittedReleases(trustState, self.channel)
  // An older release replaces a stopped one if no previous version is left.
  const due = act.tag === 'upgrade' ? admitted.find(({ id }) => equal(id, act.release)) : undefined
  if (due !== undefined) {
    const release = toReleaseInfo(due, self.platform)
    return { status: 'available', release, reason: 'the release may be installed now' }
  }
  const { newer, pending: installable } = newerReleases({ input, decision }, node.running)
  const pending = installable.filter(({ id }) => !includesId(id, self.skipped))
  const evaluated = pending.find(({ id }) => about !== null && equal(id, about))
  const awaited = evaluated ?? pending[0]
  if (awaited === undefined) {
    const reason =
      running !== null && halted.some((id) => equal(id, running.id))
        ? 'the installed release was halted, and there is no replacement yet'
        : newer.length === 0
          ? 'there is no newer release'
          : `newer releases were halted or skipped, failed here or are not for ${self.platform}`
    return { status: 'up-to-date', release: null, reason }
  }
  const obstacle = decision.conditions.find(({ ok }) => ok === false)
  const unmet = evaluated && obstacle && plainReason(obstacle)
  const isFollower = input.pool.memberOf(self.nodeKey) === null && decision.view.small
  const isUnplaced = obstacle?.id === 'place'
  const unfit = self.operatorPolicy?.unfit.find(({ release }) => equal(release, awaited.id))
  const reason = unfit
    ? `the release ${unfit.text}`
    : lacksReporters(input, decision)
      ? 'the release has yet to be tested on another installation'
      : isFollower && isUnplaced
        ? 'installations without an invite wait until the members have completed the rollout'
        : (unmet ?? 'an earlier rollout has not ended')
  return { status: 'not-your-turn', release: toReleaseInfo(awaited, self.platform), reason }
}
