/** The release, control and floor sections of the trust dump. */
import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import type { KnownControl, KnownRelease } from '../../trust/state/known-statement.ts'
import { conflictingReleases } from '../../trust/state/release-order.ts'
import { toZ32 } from '../../trust/z32.ts'
import { liveIds } from '../../trust/queries/state-digest.ts'
import {
  isLifted,
  permission,
  refusals,
  resumeNumber,
  widenedTo
} from '../../trust/queries/release-permission.ts'
import type { ControlState, ReleaseState, TrustDump } from './types.ts'

/** Lists admitted releases by channel, newest first, with anything that blocks them. */
export function dumpChannels(believed: TrustState): TrustDump['channels'] {
  const byChannel = new Map<string, ReleaseState[]>()
  for (const known of believed.releases) {
    const { channel } = known.body
    byChannel.set(channel, [...(byChannel.get(channel) ?? []), dumpRelease(believed, known)])
  }
  return [...byChannel].map(([channel, releases]) => ({ channel, releases }))
}

function dumpRelease(believed: TrustState, known: KnownRelease): ReleaseState {
  const { id, body } = known
  const { label, kind, epoch, seq, head, artifacts } = body
  const { paused, aborted, floor } = refusals(believed, id)
  return {
    release: toZ32(id),
    label,
    kind,
    epoch,
    seq,
    ...permission(believed, known),
    trustVersion: head.trustVersion,
    resume: resumeNumber(believed, id),
    widenedTo: widenedTo(believed, id),
    paused: paused.map(toZ32),
    aborted: aborted.map(toZ32),
    below: floor && toZ32(floor.release),
    equals: conflictingReleases(believed, known).map((other) => toZ32(other.id)),
    artifacts: artifacts.map(({ component, platform, treeDigest, entries, bytes }) => {
      return { component, platform, treeDigest: toZ32(treeDigest), entries, bytes }
    })
  }
}

/** Lists all admitted controls, including lifted ones. */
export function dumpControls(believed: TrustState): readonly ControlState[] {
  const live = liveIds(believed)
  return believed.controls.map((control) => dumpControl(believed, control, live))
}

function dumpControl(
  believed: TrustState,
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
    lifted: isLifted(believed, id),
    live: live.some((other) => equal(other, id)),
    lifts: lifts.map(toZ32)
  }
}

/** Lists the floors that exclude at least one known release. */
export function dumpFloors(believed: TrustState): TrustDump['floors'] {
  const floors = new Map<string, TrustDump['floors'][number]>()
  for (const { parsed } of believed.held.values()) {
    if (parsed.tag !== 'release') continue
    const { floor } = refusals(believed, parsed.known.id)
    if (floor === null) continue
    const { by, release } = floor
    floors.set(toHex(by), { by: toZ32(by), release: toZ32(release) })
  }
  return [...floors.values()]
}
