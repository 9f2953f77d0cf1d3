import { toHex, type Bytes } from '../../../core/base/bytes.ts'
import type { Control } from '../../../core/records/authority/control.ts'
import type { Revoke } from '../../../core/records/authority/revoke.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { findHeldRelease } from '../../../core/trust/state/derive-state.ts'
import type { Output } from '../../shared/output.ts'
import { pluralize, escapeText } from '../../../core/base/format-text.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import { formatShare } from '../../../core/base/quantities.ts'
import { extLines } from './trust.ts'
import {
  revokedClaimsOf,
  revokedClaimsTag
} from '../../../core/records/authority/revoked-claims.ts'
import { inServiceTag } from '../../../core/records/authority/in-service-extension.ts'

const EFFECTS: Readonly<Record<Control['action'], string>> = {
  pause: 'no node starts it and no stage advances until a quorum resumes it',
  abort: 'the rollout ends permanently and nodes roll back over ten minutes',
  resume: 'the rollout continues; blocks are lifted permanently',
  widen:
    'waiting is skipped and a rise in resource use is accepted; the first bake, a halt and the signed plan are not'
}

/** Formats a control statement for review. */
export function controlLines(
  out: Output,
  control: Control,
  trustState: TrustState | null
): string[] {
  const { action, head, reason, exclude, lifts } = control
  const lines = [
    `${action} of ${releaseText(out, control.release, trustState)}`,
    `  ${EFFECTS[action]}`,
    `  issued ${formatTime(head.issuedMs)} under trust ${head.trustVersion}`,
    `  resume number ${control.resume}${action === 'resume' ? ', a new one' : ', the one in force'}`
  ]
  lines.push(...floorLines(out, control, trustState))
  if (action === 'widen') lines.push(`  to stage ${stageText(control, trustState)}`)
  for (const id of lifts) lines.push(`  lifts ${liftedText(out, id, trustState)}`)
  if (action === 'resume' && lifts.length === 0)
    lines.push('  lifts nothing: continues after a halt')
  if (exclude.length > 0) {
    const keys = exclude.map((key) => out.id(key)).join(' ')
    lines.push(`  ${pluralize(exclude.length, 'reporting key')} excluded: ${keys}`)
  }
  if (reason !== '') lines.push(`  reason "${escapeText(reason)}"`)
  return [...lines, ...extLines(control.ext)]
}

/** Formats an invite revocation for review. */
export function revokeLines(out: Output, { invite, slots, head, ext }: Revoke): string[] {
  const scope = slots.length === 0 ? 'all slots' : `slots ${slots.join(' ')}`
  return [
    `revoke of invite ${out.id(invite)}: ${scope}`,
    '  its nodes count as absent, but can still download statements and releases',
    `  issued ${formatTime(head.issuedMs)} under trust ${head.trustVersion}`,
    ...revokedClaimsOf({ ext }).map(
      ({ node, slot }) => `  also ends the claim of node ${out.id(node)} to slot ${slot}`
    ),
    ...extLines(ext, inServiceTag, revokedClaimsTag)
  ]
}

/** For example, `release cque4cxk  stable epoch 1 seq 4 "1.2.0"`; only the id if unknown. */
function releaseText(out: Output, id: Bytes, trustState: TrustState | null): string {
  const known = trustState === null ? null : findHeldRelease(trustState, id)
  if (known === null) return `release ${out.id(id)} (not stored locally)`
  const { channel, epoch, seq, label } = known.body
  return `release ${out.id(id)}  ${channel} epoch ${epoch} seq ${seq} "${escapeText(label)}"`
}

function floorLines(out: Output, { floor }: Control, trustState: TrustState | null): string[] {
  if (floor.tag === 'self') return ['  floor: no node goes below the release it names']
  if (floor.tag === 'none') return []
  return [`  floor: no node goes below ${releaseText(out, floor.id, trustState)}`]
}

/** Stages are numbered from 1, both in the statement and in `watch`. */
function stageText({ release, stage }: Control, trustState: TrustState | null): string {
  const plan = (trustState === null ? null : findHeldRelease(trustState, release))?.body.policy.plan
  const share = plan?.stages[stage - 1]?.sharePpm
  if (plan === undefined || share === undefined) return `${stage} (plan not stored locally)`
  return `${stage} of ${plan.stages.length}: ${formatShare(share)} of the fleet`
}

function liftedText(out: Output, id: Bytes, trustState: TrustState | null): string {
  const statement = trustState?.held.get(toHex(id))?.parsed
  if (statement?.tag === 'control') {
    const { action, reason } = statement.known.body
    return `${action} ${out.id(id)}${reason === '' ? '' : ` "${escapeText(reason)}"`}`
  }
  if (statement?.tag === 'release') return `the floor of release ${out.id(id)}`
  return `${out.id(id)}: a brake, a dispute, or an unknown statement`
}
