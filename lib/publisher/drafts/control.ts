/** Drafts pause, resume, abort and widen statements. */
import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import {
  acceptedGuesses,
  acceptedOutput,
  type Control
} from '../../core/records/authority/control.ts'
import type { Floor, Head } from '../../core/records/authority/common-fields.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownRelease, KnownTrust } from '../../core/trust/state/known-statement.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import { isLifted, refusals, resumeNumber } from '../../core/trust/queries/release-permission.ts'
import { createDraft, type Draft } from './request.ts'
import type { Brakes, Dispute } from '../../core/evidence/roles/types.ts'
import { withImmediate } from '../../core/records/authority/pace-extension.ts'
import { planRules } from '../../core/evidence/modes.ts'

/** A stage as `watch` counts them, 0 if none is given, or every node now. */
export type WidenTarget = number | 'all'

export interface ControlOptions {
  readonly action: Control['action']
  readonly reason: string
  /** Abort only; `none` otherwise. */
  readonly floor: Floor
  /** Widen only. */
  readonly stage: WidenTarget
  /** Resume only: ids of the blockers to lift, each from `inForce`. */
  readonly lifts: readonly Bytes[]
  /** Resume only: the active blockers. */
  readonly inForce: readonly ReleaseBlocker[]
  /** Resume only: reporting keys that no longer count. */
  readonly exclude: readonly Bytes[]
  /** Resume only: the highest resume number signed by a local key. */
  readonly signed?: number
  /** Resume only: whether it accepts the release's rise in error output. */
  readonly acceptsOutput?: boolean
  /** Widen only: whether it answers a node's question. */
  readonly acceptsGuesses?: boolean
  readonly nowMs: number
}

/** An active restriction on a release, which a resume can lift by id. */
export interface ReleaseBlocker {
  readonly id: Bytes
  readonly what: 'pause' | 'abort' | 'floor' | 'brake' | 'dispute'
  /** Labels of its signers. */
  readonly by: readonly string[]
  /** Free text; may be empty. */
  readonly reason: string
  /** Expiry in Unix ms; null if it lasts until lifted. */
  readonly untilMs: number | null
}

/** Locally known brakes and disputes of a release. */
export interface ReleaseObjections {
  readonly brakes: Brakes['live']
  readonly disputes: readonly Dispute[]
}

/**
 * Drafts a control under the current trust, which determines the valid signers. A resume takes the
 * next resume number; other actions use the current one. Throws `CONTROL_OUT_OF_BOUNDS` for a stage
 * outside the signed plan.
 */
export function draftControl(
  trustState: TrustState,
  release: KnownRelease,
  options: ControlOptions
): Draft {
  const { action } = options
  const number = resumeNumber(trustState, release.id)
  for (const lift of action === 'resume' ? options.lifts : []) {
    if (options.inForce.some(({ id }) => equal(id, lift))) continue
    throw new OtaError('USAGE', `${toShortZ32(lift)} is not in force on ${toShortZ32(release.id)}`)
  }
  const stage = action === 'widen' ? widenStage(release, options.stage) : 0
  const ext = [
    ...(options.acceptsOutput === true ? [acceptedOutput] : []),
    ...(options.acceptsGuesses === true ? [acceptedGuesses] : [])
  ]
  const control: Control = {
    head: statementHead(currentTrust(trustState), options.nowMs),
    action,
    release: release.id,
    resume: action === 'resume' ? Math.max(number, options.signed ?? 0) + 1 : number,
    floor: options.floor,
    stage,
    lifts: options.lifts,
    exclude: options.exclude,
    reason: options.reason,
    ext: action === 'widen' && options.stage === 'all' ? withImmediate(ext) : ext
  }
  return createDraft(trustState.network, { tag: 'control', control })
}

/** Lists the active pauses, aborts, floors, brakes and disputes of a release. */
export function activeBlockers(
  trustState: TrustState,
  release: Bytes,
  { brakes, disputes }: ReleaseObjections
): readonly ReleaseBlocker[] {
  const { paused, aborted, floor } = refusals(trustState, release)
  const found = [
    ...paused.map((id) => toBlocker(trustState, id, 'pause')),
    ...aborted.map((id) => toBlocker(trustState, id, 'abort'))
  ]
  const named = new Set(found.map(({ id }) => toHex(id)))
  if (floor !== null && !named.has(toHex(floor.by)) && !isLifted(trustState, floor.by)) {
    found.push(toBlocker(trustState, floor.by, 'floor'))
  }
  const singleKey: ReleaseBlocker[] = brakes.map(({ id, label, reason, note, untilMs }) => {
    const text = reason === 'other' ? note : `${reason}: ${note}`
    return { id, what: 'brake', by: [label], reason: text, untilMs }
  })
  for (const { id, label, organisation, treeDigest } of disputes) {
    const reason = `${organisation} built ${toShortZ32(treeDigest)}`
    singleKey.push({ id, what: 'dispute', by: [label], reason, untilMs: null })
  }
  return [...found, ...singleKey]
}

function toBlocker(
  trustState: TrustState,
  id: Bytes,
  what: ReleaseBlocker['what']
): ReleaseBlocker {
  const parsed = trustState.held.get(toHex(id))?.parsed
  const by = signerLabels(trustState, parsed?.known.signers ?? [])
  // A floor set by a release has no reason text.
  const reason = parsed?.tag === 'control' ? parsed.known.body.reason : ''
  return { id, what, by, reason, untilMs: null }
}

/** Looks up each key's label in the newest trust that lists it. Unknown keys are omitted. */
export function signerLabels({ trusts }: TrustState, keys: readonly Bytes[]): readonly string[] {
  return keys.flatMap((key) => {
    for (const { body } of trusts.toReversed()) {
      const members = body.roles.flatMap((role) => role.members)
      const found = members.find((member) => equal(member.key, key))
      if (found !== undefined) return [found.label]
    }
    return []
  })
}

/** Throws `TRUST_GAP` if there is no trust yet. */
export function currentTrust({ trust }: TrustState): KnownTrust {
  if (trust !== null) return trust
  throw new OtaError('TRUST_GAP', 'this home has no trust yet', {
    hint: 'join a network first: ota-publish join JOIN'
  })
}

/** Builds the header shared by statement types 2 to 5. */
export function statementHead(trust: KnownTrust, nowMs: number): Head {
  return { trustVersion: trust.body.version, trustId: trust.id, issuedMs: nowMs }
}

/** A widen targets stage 2 up to the last, or the only stage of a small plan. Returns the stage. */
function widenStage({ id, body }: KnownRelease, stage: WidenTarget): number {
  const { hasStages } = planRules(body.policy)
  const last = body.policy.plan.stages.length
  if (stage === 'all') return last
  if (hasStages ? stage >= 2 && stage <= last : stage <= 1) return Math.max(1, stage)
  const what = `release ${toShortZ32(id)}`
  const finish = 'to finish the rollout now, pass --all'
  if (!hasStages || last < 2) {
    const reason = hasStages ? 'has one stage' : 'rolls out node by node'
    throw new OtaError(
      'CONTROL_OUT_OF_BOUNDS',
      `${what} ${reason}: there is no stage to widen to`,
      { hint: hasStages ? finish : `to let a blocked rollout go on, leave out --to; ${finish}` }
    )
  }
  if (stage === 0) {
    throw new OtaError('USAGE', `--to is required: ${what} has stages 2 to ${last} to widen to`, {
      hint: finish
    })
  }
  throw new OtaError(
    'CONTROL_OUT_OF_BOUNDS',
    `${what} can be widened to stage 2 to ${last} of its signed plan, not ${stage}`,
    { facts: { stage, stages: last } }
  )
}
