/** Drafts the retirement of a channel, and refuses a channel for which there is no room. */
import { OtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import { channelsMax } from '../../core/base/limits.ts'
import { type Control, retirementExtension } from '../../core/records/authority/control.ts'
import { resumeNumber } from '../../core/trust/queries/release-permission.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { currentTrust, statementHead } from './control.ts'
import { nextDrawNumber } from './release.ts'
import { createDraft, type Draft } from './request.ts'

/** Throws `USAGE` if the channel has no release. */
export function draftRetirement(
  trustState: TrustState,
  channel: string,
  { reason, nowMs }: { readonly reason: string; readonly nowMs: number }
): Draft {
  const heads = newestOfEach(trustState)
  const newest = heads.find(({ body }) => body.channel === channel)
  if (newest === undefined) {
    const names = heads.map(({ body }) => body.channel).join(', ')
    throw new OtaError('USAGE', `channel "${escapeText(channel)}" has no release`, {
      hint: names === '' ? 'no channel has one' : `the channels are ${names}`
    })
  }
  const { epoch, seq } = newest.body
  const control: Control = {
    head: statementHead(currentTrust(trustState), nowMs),
    action: 'pause',
    release: newest.id,
    resume: resumeNumber(trustState, newest.id),
    floor: { tag: 'none' },
    stage: 0,
    lifts: [],
    exclude: [],
    reason,
    ext: [retirementExtension({ channel, epoch, seq, nextDraw: nextDrawNumber(trustState) })]
  }
  return createDraft(trustState.network, { tag: 'control', control })
}

/** Throws `OVER_LIMIT` for a new channel in a network that has as many as it may. */
export function requireRoomForChannel(trustState: TrustState, channel: string): void {
  const heads = newestOfEach(trustState).map(({ body }) => body)
  if (heads.length < channelsMax || heads.some((body) => body.channel === channel)) return
  const names = heads
    .toSorted((a, b) => a.head.issuedMs - b.head.issuedMs)
    .map((body) => body.channel)
  throw new OtaError(
    'OVER_LIMIT',
    `channel ${channel} exceeds the limit of ${channelsMax} channels`,
    {
      hint: `retire one with "ota-publish retire CHANNEL"; least recently used first: ${names.join(', ')}`
    }
  )
}

function newestOfEach({ releases }: TrustState): readonly KnownRelease[] {
  return releases.filter(({ body }, index) => releases[index - 1]?.body.channel !== body.channel)
}
