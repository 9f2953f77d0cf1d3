/**
 * Computes what a program may tell its user: that the newest release cannot run here, or that an update is
 * required because of a hotfix, a rollback or a floor (the oldest release that the signers allow). Pure.
 */

import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { isOlderRelease } from '../../core/base/version-order.ts'
import { isHotfix } from '../../core/records/authority/pace-extension.ts'
import { treesKey } from '../../core/records/authority/release.ts'
import { requirementsOf } from '../../core/records/authority/release-extensions.ts'
import {
  findUnmet,
  type RequirementFacts,
  type Requirements
} from '../../core/records/ota-json/requirements.ts'
import { selectArtifact } from '../../core/rollout/eligibility/select-artifact.ts'
import { isRollbackRelease, rolledBackBy } from '../../core/rollout/plan/rollback-release.ts'
import { includesId } from '../../core/rollout/state/input.ts'
import { floors, refusals } from '../../core/trust/queries/release-permission.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { admittedReleases, compareToInstalled } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { Decided } from './lost-turn.ts'
import { toReleaseInfo } from './release-info.ts'
import type { Incompatibility, Notices } from './subscribe-types.ts'

export interface Host {
  readonly platform: string
  readonly facts: RequirementFacts
  /** `requires` of downloaded releases, by z32 id. A statement may not repeat all of it. */
  readonly downloaded: Readonly<Record<string, Requirements>>
}

/** The version that notices are about. It may have only a label, if an installer has shipped it. */
export interface Installed {
  readonly id: Bytes | null
  readonly label?: string | undefined
}

export function findIncompatibility(known: KnownRelease, host: Host): Incompatibility | undefined {
  const { daemon } = known.body.policy.targeting.requires
  const stated = host.downloaded[toZ32(known.id)] ?? requirementsOf(known.body)
  const unmet = findUnmet({ ...stated, ...(daemon !== '' && { daemon }) }, host.facts)
  return unmet === null ? undefined : { release: toReleaseInfo(known, host.platform), ...unmet }
}

/** The releases after `running`, newest first, and those of them that may still be installed. */
export function newerReleases(
  { input: { trustState, self, node }, decision }: Decided,
  running: Bytes | null
): Record<'newer' | 'pending', readonly KnownRelease[]> {
  const installed = running && findStoredRelease(trustState, running)
  const newer = admittedReleases(trustState, self.channel).filter(
    ({ body }) => installed === null || compareToInstalled(body, installed.body) > 0
  )
  const excluded = [...decision.halted, ...node.quarantine.map(({ release }) => release)].map(toHex)
  const pending = newer.filter(
    ({ id, body }) =>
      !excluded.includes(toHex(id)) &&
      selectArtifact(body.artifacts, self.platform).artifact !== null
  )
  return { newer, pending }
}

export function findNotices(decided: Decided, host: Host, installed: Installed): Notices {
  const { pending } = newerReleases(decided, installed.id)
  const newest = pending.find(({ id }) => !includesId(id, decided.input.self.skipped))
  const incompatible = newest && findIncompatibility(newest, host)
  const required = whyRequired(decided, pending, installed)
  return { ...(required && { required }), ...(incompatible && { incompatible }) }
}

/** Whether a release is a rollback to the files that are installed, as after a failure here. */
export function returnsTo(
  trustState: TrustState,
  known: KnownRelease,
  { id, label }: Installed
): boolean {
  const own = id && findStoredRelease(trustState, id)?.body
  // An older release stands in for a bundled version that has not been published.
  if (!own || (label !== undefined && label !== own.label)) return false
  const isSame = treesKey(own.artifacts) === treesKey(known.body.artifacts)
  return isSame && isRollbackRelease(trustState, known)
}

function whyRequired(
  { input: { trustState, self }, decision: { act } }: Decided,
  pending: readonly KnownRelease[],
  installed: Installed
): Notices['required'] {
  const { id, label } = installed
  // A first install is no update.
  if (id === null && label === undefined) return undefined
  const isBelowFloor =
    id !== null && findStoredRelease(trustState, id) !== null
      ? refusals(trustState, id).floor !== null
      : floors(trustState, self.channel).some(({ release: { body } }) =>
          isOlderRelease({ label: label ?? '', channel: self.channel }, body.label)
        )
  // A floor outlasts a halt of its release, and then leaves nothing to install.
  const hasUpdate = pending.some((known) => refusals(trustState, known.id).floor === null)
  if (isBelowFloor && hasUpdate) return 'floor'
  if (act.tag === 'rollback' || (act.tag === 'upgrade' && act.ground === 'restore'))
    return 'rollback'
  if (!hasUpdate || (pending[0] && returnsTo(trustState, pending[0], installed))) return undefined
  // A later release contains a hotfix that the program has missed, unless that was rolled back.
  const undone = pending.flatMap((known) => rolledBackBy(trustState, known) ?? []).map(toHex)
  const urgent = pending.find((known, index) =>
    isHotfix(known.body.policy)
      ? !undone.includes(toHex(known.id))
      : isRollbackRelease(trustState, known) &&
        (index === 0 ||
          (act.tag === 'upgrade' && equal(act.release, known.id)) ||
          (id !== null && undone.includes(toHex(id))))
  )
  return urgent && (isHotfix(urgent.body.policy) ? 'hotfix' : 'rollback')
}
