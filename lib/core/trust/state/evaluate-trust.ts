import { equal } from '../../base/bytes.ts'
import { isSuccessor, isSupportedTrust, countRotationSigners, findTrust } from './chain.ts'
import type { KnownTrust } from './known-statement.ts'
import { countSigners, hasQuorum } from './quorum.ts'
import {
  admitted,
  unsupported,
  type EvaluationContext,
  type StatementStatus
} from './statement-status.ts'
import { unlinkedAncestors } from './unlinked-ancestors.ts'

/** Determines the status of a trust statement relative to the current chain. */
export function evaluateTrust(
  trust: KnownTrust,
  settled: boolean,
  context: EvaluationContext
): StatementStatus {
  const { chain, network } = context
  const isForked = findTrust(chain.fork, trust.id) !== null
  if (!isForked && findTrust(chain.path, trust.id) !== null) return admitted
  // The network id authenticates trust 1, even on a node that started from a checkpoint.
  if (equal(trust.id, network)) return admitted
  const { version } = trust.body
  if (isForked) {
    const isCurrent = chain.current !== null && equal(chain.current.id, trust.id)
    return isCurrent ? admitted : forked(version)
  }
  if (!settled && unlinkedAncestors(network, chain.path, context.items).includes(trust)) {
    return pendingGap(`trust ${version} is not known to lead to the current trust`, 0, 1)
  }
  const refusal = checkCheckpoint(trust, context)
  if (refusal !== null) return refusal
  const { current } = chain
  if (current === null) {
    const own = countSigners(trust.body, 'root', trust)
    return pendingGap(`trust ${version} has no known predecessor`, own.have, own.need)
  }
  if (!isSupportedTrust(trust) && (settled || isSuccessor(current, trust))) {
    return unsupported(`trust ${version}`)
  }
  if (version > current.body.version) return evaluateNewerTrust(trust, current)
  // Keep the other side of a resolved fork as proof.
  if (settled) return forked(version)
  const message = `trust ${version} is not an ancestor of trust ${current.body.version}`
  return { tag: 'refused', code: 'THRESHOLD_NOT_MET', message }
}

/** Refuses an off-chain trust at or below the checkpoint, except the checkpoint itself (S93). */
function checkCheckpoint(
  { id, body }: KnownTrust,
  { checkpoint }: EvaluationContext
): StatementStatus | null {
  if (checkpoint === null || body.version > checkpoint.version) return null
  if (equal(id, checkpoint.id)) return null
  const relation = body.version === checkpoint.version ? 'conflicts with' : 'is below'
  const message = `trust ${body.version} ${relation} the checkpoint of the join string`
  return { tag: 'refused', code: 'BELOW_CHECKPOINT', message }
}

function evaluateNewerTrust(trust: KnownTrust, current: KnownTrust): StatementStatus {
  const { version, name, epoch } = trust.body
  if (name !== current.body.name || epoch < current.body.epoch) {
    const message = `trust ${version} changes the network's name or lowers its epoch`
    return { tag: 'refused', code: 'BAD_TRUST', message }
  }
  const { before, own } = countRotationSigners(current, trust)
  const from = current.body.version
  const message =
    `trust ${version} has ${before.have} of ${before.need} root signatures of trust ${from}, ` +
    `${own.have} of ${own.need} of its own`
  const count = hasQuorum(before) ? own : before
  // Intermediate trusts may bridge the gap, but cannot replace its own root signatures (S16).
  const isGap = version > from + 1 && hasQuorum(own)
  const code = isGap ? 'TRUST_GAP' : 'THRESHOLD_NOT_MET'
  return { tag: 'pending', code, message, have: count.have, need: count.need }
}

function forked(version: number): StatementStatus {
  const message = `trust ${version} conflicts with another valid trust`
  return { tag: 'kept', code: 'TRUST_FORK', message }
}

function pendingGap(message: string, have: number, need: number): StatementStatus {
  return { tag: 'pending', code: 'TRUST_GAP', message, have, need }
}
