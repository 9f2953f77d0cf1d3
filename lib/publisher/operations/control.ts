/** Drafts a pause, an abort, a widen or a resume from what the fleet reports. */
import { fromText, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { normalizeNote } from '../../core/base/user-text.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import {
  draftControl,
  type ControlOptions,
  type ReleaseBlocker,
  type WidenTarget
} from '../drafts/control.ts'
import type { Draft } from '../drafts/request.ts'
import { highestSigned } from '../keys/signing-journal.ts'
import { findReportingKeys } from '../members/find-node.ts'
import {
  whyAbortMovesNothing,
  whyResumeMovesNothing,
  whyWidenMovesNothing,
  type ControlledFleet
} from '../release/idle-controls.ts'
import { hasOpenQuestion, isStoppedByOutput } from '../release/stopped-by-output.ts'
import type { PublisherHome } from '../trust-store.ts'
import { parseFloor } from './propose.ts'

const REASON_BYTES = 256

type Action = ControlOptions['action']

export interface FoundRelease extends Pick<ControlledFleet, 'statuses'> {
  readonly release: KnownRelease
  readonly pool: Pool
}

export interface ControlRequest {
  readonly action: Action
  readonly reason: string | null
  readonly floor?: string | null | undefined
  readonly stage?: WidenTarget | undefined
  readonly lifts?: readonly Bytes[]
  readonly inForce?: readonly ReleaseBlocker[]
  /** Keys or key prefixes. */
  readonly exclude?: readonly string[] | undefined
}

export interface DraftedControl {
  readonly draft: Draft
  /** A widen becomes a resume if it accepts the error output that has halted the release. */
  readonly action: Action
  readonly reason: string
  /** Says why the statement moves no node. It is signed all the same, since the evidence may be old. */
  readonly warning: string | null
}

export async function draftFleetControl(
  home: PublisherHome,
  found: FoundRelease,
  request: ControlRequest
): Promise<DraftedControl> {
  const { publisher } = home
  const { trustState } = home.authority
  const { release, pool } = found
  const { action: wanted, stage = 0, floor = null, lifts = [], inForce = [] } = request
  const acceptsOutput = wanted === 'widen' && isStoppedByOutput(trustState, release.id, found)
  const action = acceptsOutput ? 'resume' : wanted
  const acceptsGuesses = action === 'widen' && hasOpenQuestion(release.id, found)
  const reason = normaliseReason(request.reason)
  const slot = { tag: 'resume', release: release.id } as const
  const nowMs = publisher.clock.wallMs()
  const draft = draftControl(trustState, release, {
    action,
    signed: (await highestSigned(publisher, trustState.network, slot)) ?? 0,
    acceptsOutput,
    acceptsGuesses,
    reason,
    floor: await parseFloor(publisher, trustState, floor, release.body.channel),
    stage,
    lifts,
    inForce,
    exclude: await findReportingKeys({ ...home, pool }, release, request.exclude ?? []),
    nowMs
  })
  const fleet = { ...found, trustState, nowMs }
  const idle = acceptsGuesses || floor ? null : whyNoNodeMoves(fleet, action, stage)
  return { draft, action, reason, warning: idle && `this ${wanted} moves no node: ${idle}` }
}

function whyNoNodeMoves(
  { release, ...fleet }: ControlledFleet & { readonly release: KnownRelease },
  action: Action,
  target: WidenTarget
): string | null {
  if (action === 'widen') return whyWidenMovesNothing(fleet, release, target)
  if (action === 'resume') return whyResumeMovesNothing(fleet, release)
  return action === 'abort' ? whyAbortMovesNothing(fleet, release) : null
}

export function normaliseReason(text: string | null): string {
  const reason = normalizeNote(text ?? '')
  const size = fromText(reason).byteLength
  if (size <= REASON_BYTES) return reason
  throw new OtaError('USAGE', `--reason has ${size} bytes, at most ${REASON_BYTES}`)
}
