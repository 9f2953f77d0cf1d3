/** The brake with which `abort` and `pause` hold a rollout while signatures are missing. */
import { toHex } from '../../core/base/bytes.ts'
import { attempt, isOtaError, orNull, OtaError } from '../../core/base/errors.ts'
import { formatDuration } from '../../core/base/quantities.ts'
import { DAY, MINUTE } from '../../core/base/units.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import { refusals } from '../../core/trust/queries/release-permission.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { hasKey } from '../../core/trust/state/quorum.ts'
import { currentTrust } from '../../publisher/drafts/control.ts'
import { parseReason } from '../../publisher/evidence/brake.ts'
import type { KeyInfo } from '../../publisher/keys/key-codec.ts'
import { listKeys, wipeKey } from '../../publisher/keys/key-store.ts'
import { releaseName } from '../../publisher/release/select.ts'
import type { PublisherHome } from '../../publisher/trust-store.ts'
import type { CommandContext } from '../shared/program.ts'
import { checkBrake, publishBrake, type BrakeOrder } from './commands/brake-attest.ts'
import { openKeyEarly } from './open-key.ts'

export interface InterimBrake {
  readonly key: KeyInfo
  /** Begins the question that confirms it. */
  readonly action: string
  /** Whether `apply` has yet to be called. */
  readonly isPending: boolean
  readonly apply: (context: CommandContext) => Promise<void>
}

interface Stop {
  readonly release: KnownRelease
  readonly reason: string
  readonly pool: Pool
}

/** Null if the rollout is stopped already, or if this home cannot brake it. Says which. */
export async function planInterimBrake(
  context: CommandContext,
  home: PublisherHome,
  action: 'abort' | 'pause',
  { release, reason, pool }: Stop
): Promise<InterimBrake | null> {
  const { out, flags } = context
  const { publisher, authority } = home
  const { paused, aborted } = refusals(authority.trustState, release.id)
  if (paused.length + aborted.length > 0) return null
  const trust = currentTrust(authority.trustState).body
  const keys = (await listKeys(publisher))
    .filter(({ label }) => label === (flags.text('key') ?? label))
    .filter(({ key }) => hasKey(trust, 'brake', key))
  // The key that signs the request is opened anyway.
  const key = keys.find((one) => hasKey(trust, 'release', one.key)) ?? keys[0]
  // A brake's reason is required, and shorter.
  const why = orNull(() => parseReason(reason)) ?? parseReason(`${action} awaits signatures`)
  const request = { ...why, forMs: DAY }
  const order = { release, request, pool, delivery: { alone: flags.has('alone'), reach: 1 } }
  const refusal =
    key === undefined
      ? new OtaError('BAD_KEY', 'no local key may brake it')
      : await attempt(() => checkBrake(home, key, order))
  if (key !== undefined && !isOtaError(refusal)) return interimBrake(home, key, order)
  const nowMs = publisher.clock.wallMs()
  const { untilMs } = pool.brakes(toHex(release.id), nowMs)
  if (untilMs !== null)
    out.note(`a brake blocks the rollout for another ${formatDuration(untilMs - nowMs)}`)
  else if (isOtaError(refusal))
    out.warn(`the rollout goes on until the ${action} is published: ${refusal.message}`)
  return null
}

function interimBrake(home: PublisherHome, info: KeyInfo, order: BrakeOrder): InterimBrake {
  const trust = currentTrust(home.authority.trustState).body
  const brake = {
    key: info,
    action: `brake ${releaseName(order.release)} for ${formatDuration(order.request.forMs)}`,
    isPending: true,
    async apply(context: CommandContext): Promise<void> {
      const key = await openKeyEarly(context, home.publisher, info)
      brake.isPending = false
      // `--timeout` may allow the other signers hours.
      const brief = { ...context, timeoutMs: Math.min(context.timeoutMs ?? MINUTE, MINUTE) }
      const sent = await attempt(() => publishBrake(brief, home, key, order))
      if (!hasKey(trust, 'release', key.key)) wipeKey(key)
      // The request must reach the other signers all the same.
      if (isOtaError(sent)) context.out.warn(`the rollout may go on: ${sent.message}`)
    }
  }
  return brake
}
