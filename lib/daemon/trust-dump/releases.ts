/** The release, control and floor sections of the trust dump. */
import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { KnownControl, KnownRelease } from '../../core/trust/state/known-statement.ts'
import { conflictingReleases } from '../../core/trust/state/release-order.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { liveIds } from '../../core/trust/queries/state-digest.ts'
import {
  isLifted,
  permission,
  refusals,
  resumeNumber,
  widenedTo
} from '../../core/trust/queries/release-permission.ts'
import type { ControlState, ReleaseState, TrustDump } from './types.ts'

/** Lists admitted releases by channel, newest first, with anything that blocks them. */
export function dumpChannels(trustState: TrustState): TrustDump['channels'] {
  const byChannel = new Map<string, ReleaseState[]>()
  for (const known of trustState.releases) {
    const { channel } = known.body
    byChannel.set(channel, [...(byChannel.get(channel) ?? []), dumpRelease(trustState, known)])
  }
  return [...byChannel].map(([channel, releases]) => ({ channel, releases }))
}

function dumpRelease(trustState: TrustState, known: KnownRelease): ReleaseState {
  const { id, body } = known
  const { label, kind, epoch, seq, head, artifacts } = body
  const { paused, aborted, floor } = refusals(trustState, id)
  return {
    release: toZ32(id),
    label,
    kind,
    epoch,
    seq,
    ...permission(trustState, known),
    trustVersion: head.trustVersion,
    resume: resumeNumber(trustState, id),
    widenedTo: widenedTo(trustState, id),
    paused: paused.map(toZ32),
    aborted: aborted.map(toZ32),
    below: floor && toZ32(floor.release),
    equals: conflictingReleases(trustState, known).map((other) => toZ32(other.id)),
    artifacts: artifacts.map(({ component, platform, treeDigest, entries, bytes }) => {
      return { component, platform, treeDigest: toZ32(treeDigest), entries, bytes }
    })
  }
}

/** Lists all admitted controls, including lifted ones. */
export function dumpControls(trustState: TrustState): readonly ControlState[] {
  const live = liveIds(trustState)
  return trustState.controls.map((control) => dumpControl(trustState, control, live))
}

function dumpControl(
  trustState: TrustState,
  { id, body }: KnownControl,
  live: readonly Bytes[]
): ControlState {
  const { action, release, resume, stage, head, reason, lifts } = body
  return {
    id: toZ32(id),
    action,
    release: toZ32(release),
    resume,
    stage,
    trustVersion: head.trustVersion,
    issuedMs: head.issuedMs,
    reason,
    lifted: isLifted(trustState, id),
    live: live.some((other) => equal(other, id)),
    lifts: lifts.map(toZ32)
  }
}

/** Lists the floors that exclude at least one known release. */
export function dumpFloors(trustState: TrustState): TrustDump['floors'] {
  const floors = new Map<string, TrustDump['floors'][number]>()
  for (const { parsed } of trustState.held.values()) {
    if (parsed.tag !== 'release') continue
    const { floor } = refusals(trustState, parsed.known.id)
    if (floor === null) continue
    const { by, release } = floor
    floors.set(toHex(by), { by: toZ32(by), release: toZ32(release) })
  }
  return [...floors.values()]
}
