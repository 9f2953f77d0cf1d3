/** The release, control and floor sections of the trust dump. */
import { equal, toHex, type Bytes } from '../../../base/bytes.ts'
import type { Believed } from '../../../trust/belief/believed.ts'
import type { KnownControl, KnownRelease } from '../../../trust/belief/known.ts'
import { equalNumbers } from '../../../trust/belief/order.ts'
import { toName } from '../../../trust/names.ts'
import { liveIds } from '../../../trust/views/digest.ts'
import {
  isLifted,
  permission,
  refusals,
  resumeNumber,
  widenedTo
} from '../../../trust/views/permission.ts'
import type { ControlState, ReleaseState, TrustDump } from './types.ts'

/** Lists admitted releases by channel, newest first, with anything that blocks them. */
export function channelsIn(believed: Believed): TrustDump['channels'] {
  const byChannel = new Map<string, ReleaseState[]>()
  for (const known of believed.releases) {
    const { channel } = known.body
    byChannel.set(channel, [...(byChannel.get(channel) ?? []), dumpRelease(believed, known)])
  }
  return [...byChannel].map(([channel, releases]) => ({ channel, releases }))
}

function dumpRelease(believed: Believed, known: KnownRelease): ReleaseState {
  const { id, body } = known
  const { label, kind, epoch, seq, head, artifacts } = body
  const { paused, aborted, floor } = refusals(believed, id)
  return {
    release: toName(id),
    label,
    kind,
    epoch,
    seq,
    ...permission(believed, known),
    trustVersion: head.trustVersion,
    resume: resumeNumber(believed, id),
    widenedTo: widenedTo(believed, id),
    paused: paused.map(toName),
    aborted: aborted.map(toName),
    below: floor && toName(floor.release),
    equals: equalNumbers(believed, known).map((other) => toName(other.id)),
    artifacts: artifacts.map(({ component, platform, treeDigest, entries, bytes }) => {
      return { component, platform, treeDigest: toName(treeDigest), entries, bytes }
    })
  }
}

/** Lists all admitted controls, including lifted ones. */
export function controlsIn(believed: Believed): readonly ControlState[] {
  const live = liveIds(believed)
  return believed.controls.map((control) => dumpControl(believed, control, live))
}

function dumpControl(
  believed: Believed,
  { id, body }: KnownControl,
  live: readonly Bytes[]
): ControlState {
  const { action, release, resume, stage, head, reason, lifts } = body
  return {
    id: toName(id),
    action,
    release: toName(release),
    resume,
    stage,
    trustVersion: head.trustVersion,
    issuedMs: head.issuedMs,
    reason,
    lifted: isLifted(believed, id),
    live: live.some((other) => equal(other, id)),
    lifts: lifts.map(toName)
  }
}

/** Lists the floors that exclude at least one known release. */
export function floorsIn(believed: Believed): TrustDump['floors'] {
  const floors = new Map<string, TrustDump['floors'][number]>()
  for (const { any } of believed.held.values()) {
    if (any.tag !== 'release') continue
    const { floor } = refusals(believed, any.known.id)
    if (floor === null) continue
    const { by, release } = floor
    floors.set(toHex(by), { by: toName(by), release: toName(release) })
  }
  return [...floors.values()]
}
