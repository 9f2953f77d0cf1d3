/** Says why `ota-node apply` refuses a release. Hints use this too, so none suggests a refused command. */
import type { Code } from '../../../core/base/error-codes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import type { ConditionView, WhyView } from './views.ts'

/** Context that the conditions alone do not provide. */
interface ApplyContext {
  /** The node or the release has level `notify`, so nothing is installed. */
  readonly isNotifyOnly: boolean
  /** `apply --now`, which also skips the rollout queue. */
  readonly now?: boolean
}

/**
 * The error for the first unmet condition that neither approval nor waiting resolves, or null.
 * Waiting for a turn, a bake, the gate or a window is not an error.
 */
export function applyRefusal(explanation: WhyView, context: ApplyContext): OtaError | null {
  for (const condition of explanation.conditions) {
    if (condition.ok !== false) continue
    const code = refusalCode(condition, context)
    if (code !== null) return refusalError(explanation, code, condition.text)
  }
  return null
}

function refusalError({ release, label }: WhyView, code: Code, text: string): OtaError {
  const name = release === null ? 'the release' : `release ${release.slice(0, 8)}`
  return new OtaError(code, `${name} may not start here: ${text}`, {
    hint:
      code === 'QUEUED'
        ? 'to install it before its turn, run: ota-node apply --now'
        : 'see: ota-node why',
    facts: { release, label }
  })
}

/** A condition that can fail in several ways carries its own code. */
function refusalCode({ id, code }: ConditionView, context: ApplyContext): Code | null {
  if (id === 'level') return context.isNotifyOnly ? 'HELD' : null
  if (id === 'queue' && context.now === true) return null
  return code ?? codes[id] ?? null
}

/** Error codes by condition id. Unlisted conditions resolve with time. */
const codes: Readonly<Record<string, Code>> = {
  trust: 'TRUST_UNSETTLED',
  signatures: 'THRESHOLD_NOT_MET',
  draw: 'DRAW_INCOMPLETE',
  order: 'ROLLBACK_REFUSED',
  equal: 'EQUIVOCATION',
  quarantine: 'QUARANTINED',
  abort: 'HALTED',
  floor: 'ROLLBACK_REFUSED',
  pause: 'PAUSED',
  brake: 'PAUSED',
  queue: 'QUEUED',
  attestations: 'ATTEST_QUORUM_NOT_MET',
  votes: 'VOTE_NOT_MET',
  endorsement: 'NOT_ENDORSED',
  platform: 'NOT_ELIGIBLE',
  channel: 'NOT_ELIGIBLE',
  selector: 'NOT_ELIGIBLE',
  requirements: 'NOT_ELIGIBLE',
  barrier: 'NOT_ELIGIBLE',
  'dead-end': 'NOT_ELIGIBLE',
  policy: 'POLICY_INVALID',
  era: 'NOT_ELIGIBLE',
  hold: 'HELD',
  pin: 'HELD'
}

/** Whether the command would refuse a release that it names. It lifts a quarantine if `mayRetry`. */
export function isApplyRefused(
  conditions: readonly ConditionView[],
  { mayRetry, ...context }: ApplyContext & { readonly mayRetry: boolean }
): boolean {
  const binding = conditions.filter(({ id }) => !mayRetry || id !== 'quarantine')
  return binding.some((one) => one.ok === false && refusalCode(one, context) !== null)
}
