/**
 * Decides the status of a signed statement: admitted (in force), kept (stored and relayed only), pending
 * (lacks signatures or a trust) or refused. A trust is one version of the network's list of keys and
 * thresholds, and the chain is their succession. A control is a pause, resume, abort or widen of a rollout.
 */

import { unreachable } from '../../base/assert.ts'
import { toHex, equal } from '../../base/bytes.ts'
import { hasUnknownCritical } from '../../records/authority/statement-body.ts'
import type { Head } from '../../records/authority/common-fields.ts'
import { STATEMENT, type Body } from '../../records/authority/statement.ts'
import { keyPartType } from '../../records/authority/key-record.ts'
import { findTrust, isSuccessor, isSupportedTrust, countRotationSigners } from './chain.ts'
import { checkDraws } from './release-draw.ts'
import type {
  ParsedStatement,
  KnownControl,
  KnownOther,
  KnownRelease,
  KnownTrust
} from './known-statement.ts'
import { countSigners, hasQuorum, type QuorumCount } from './quorum.ts'
import {
  admitted,
  trustGap,
  belowThreshold,
  unsupported,
  type StatementItem,
  type EvaluationContext,
  type StatementStatus
} from './statement-status.ts'
import { unlinkedAncestors } from './unlinked-ancestors.ts'
import { isImmediate } from '../../records/authority/pace-extension.ts'
import { keptChangesOf } from '../../records/authority/trust-extensions.ts'
import { changeRef } from './variable-changes.ts'
import { retires } from './release-order.ts'

/** Evaluates one statement under the current chain. Independent of the clock. */
export function evaluateStatement(
  item: StatementItem,
  context: EvaluationContext
): StatementStatus {
  const { parsed } = item
  if (parsed.tag === 'trust') return evaluateTrust(parsed.known, item.settled, context)
  const current = context.chain.current
  if (current === null) return trustGap({ have: 0, need: 1 }, 'no trust has been received yet')
  if (parsed.tag === 'other') return evaluateUnsupported(parsed.known, current)
  const head = parsed.known.body.head
  const count = countUnderCurrent(parsed, current)
  const failure = checkTrustReference(head, count, context)
  if (failure !== null) return failure
  switch (parsed.tag) {
    case 'release':
      return evaluateRelease(parsed.known, count, current, context)
    case 'control':
      return evaluateControl(parsed.known, item.settled, context)
    case 'era':
      return evaluateByQuorum(count, `era "${parsed.known.body.name}"`, {
        tag: 'era',
        era: parsed.known.body
      })
    case 'revoke':
      return evaluateByQuorum(count, 'revoke', { tag: 'revoke', revoke: parsed.known.body })
    case 'variables': {
      // New servers need the variables of signers who have left, so the root can vouch for them.
      const isKept = keptChangesOf(current.body).has(changeRef(parsed.known))
      const body = { tag: 'variables', variables: parsed.known.body } as const
      return evaluateByQuorum(isKept ? { ...count, need: 0 } : count, 'change of variables', body)
    }
    default:
      return unreachable(parsed)
  }
}

/**
 * Counts the signatures valid under the current trust. A pending statement needs one to be kept.
 */
export function countUnderCurrent(parsed: ParsedStatement, current: KnownTrust): QuorumCount {
  switch (parsed.tag) {
    case 'trust':
      return countSigners(current.body, 'root', parsed.known)
    case 'revoke':
      return countSigners(current.body, 'enrol', parsed.known)
    case 'other':
      return countUnsupported(parsed.known, current)
    case 'release':
    case 'control':
    case 'era':
    case 'variables':
      return countSigners(current.body, 'release', parsed.known)
    default:
      return unreachable(parsed)
  }
}

/** For an unsupported statement, only the signatures can be checked. */
function countUnsupported(known: KnownOther, current: KnownTrust): QuorumCount {
  const { type } = known.body
  if (type === keyPartType) return countSigners(current.body, 'enrol', known)
  return countSigners(current.body, type === STATEMENT.trust ? 'root' : 'release', known)
}

function evaluateUnsupported(known: KnownOther, current: KnownTrust): StatementStatus {
  const count = countUnsupported(known, current)
  const { type, code } = known.body
  if (!hasQuorum(count)) return belowThreshold(count, `statement of type ${type}`)
  if (type >= 128) return admitted
  return { ...unsupported(`statement of type ${type}`), code }
}

/** A statement that references an unknown trust is never admitted. */
function checkTrustReference(
  head: Head,
  count: QuorumCount,
  { chain }: EvaluationContext
): StatementStatus | null {
  const named = findTrust(chain.path, head.trustId)
  if (named === null) return trustGap(count, `refers to unknown trust ${head.trustVersion}`)
  if (named.body.version === head.trustVersion) return null
  const message = `refers to trust ${head.trustVersion} by the id of trust ${named.body.version}`
  return { tag: 'refused', code: 'BAD_TRUST', message }
}

function evaluateRelease(
  known: KnownRelease,
  count: QuorumCount,
  current: KnownTrust,
  context: EvaluationContext
): StatementStatus {
  const { body } = known
  const { epoch } = current.body
  // Only the root role raises the epoch, which invalidates all earlier releases.
  if (body.epoch < epoch) {
    const message = `${describe(known)} is below epoch ${epoch} of trust ${current.body.version}`
    return { tag: 'refused', code: 'WRONG_EPOCH', message }
  }
  if (body.epoch > epoch) {
    const message = `${describe(known)} needs a trust of epoch ${body.epoch}, have epoch ${epoch}`
    return { tag: 'pending', code: 'WRONG_EPOCH', message, have: count.have, need: count.need }
  }
  if (context.retirements.some((control) => retires(control, body))) {
    const message = 'its channel has been retired'
    return { tag: 'refused', code: 'OVER_LIMIT', message, isObsolete: true }
  }
  const named = findTrust(context.chain.path, body.head.trustId)
  const draws = named === null ? null : checkDraws(known, named.body)
  if (draws?.tag === 'invalid') {
    return { tag: 'refused', code: 'DRAW_INVALID', message: `${describe(known)}: ${draws.reason}` }
  }
  if (!hasQuorum(count)) return belowThreshold(count, describe(known))
  if (draws?.tag === 'incomplete') {
    const { have, need } = draws
    const message = `${describe(known)} has ${have} of ${need} draw values`
    return { tag: 'pending', code: 'DRAW_INCOMPLETE', message, have, need }
  }
  return hasUnknownCritical({ tag: 'release', release: body })
    ? unsupported(describe(known))
    : admitted
}

/** Names a release in error messages. */
function describe({ body }: KnownRelease): string {
  return `release ${body.channel} ${body.epoch}.${body.seq}`
}

function evaluateControl(
  known: KnownControl,
  settled: boolean,
  context: EvaluationContext
): StatementStatus {
  const { body } = known
  const subject = `${body.action} of release ${toHex(body.release).slice(0, 8)}`
  // Pause and abort count under the trust they reference, others under the current one.
  const isRefusal = body.action === 'pause' || body.action === 'abort'
  const trust = isRefusal ? findTrust(context.chain.path, body.head.trustId) : context.chain.current
  const count =
    trust === null ? { have: 0, need: 1, signers: [] } : countSigners(trust.body, 'release', known)
  // A resume that once reached its quorum stays in force, as lifting is permanent.
  const isPermanent = body.action === 'resume' && settled
  if (!isPermanent && !hasQuorum(count)) return belowThreshold(count, subject)
  if (body.action === 'widen' && !isInPlan(known, context)) {
    const message = `${subject} to stage ${body.stage}, which its signed plan does not allow`
    return { tag: 'refused', code: 'CONTROL_OUT_OF_BOUNDS', message }
  }
  return hasUnknownCritical({ tag: 'control', control: body }) ? unsupported(subject) : admitted
}

/**
 * Whether a widen (an order to open a stage) names a valid stage, counting from 1. Stage 1 opens by itself,
 * so it is valid only if it is the only stage, if the plan requires approval for it, or with `widen --all`.
 */
function isInPlan({ body }: KnownControl, { items }: EvaluationContext): boolean {
  const release = items.get(toHex(body.release))?.parsed
  if (release?.tag !== 'release') return body.stage > 0 && body.stage <= maxStages
  const { small, stages } = release.known.body.policy.plan
  const minStage = small || isImmediate(body) || stages[0]?.approve === 1 ? 1 : 2
  return body.stage >= minStage && body.stage <= stages.length
}

/** The codec's limit on stages, used when a widen arrives before its release. */
const maxStages = 64

function evaluateByQuorum(count: QuorumCount, subject: string, body: Body): StatementStatus {
  if (!hasQuorum(count)) return belowThreshold(count, subject)
  return hasUnknownCritical(body) ? unsupported(subject) : admitted
}

/** Determines the status of a trust statement relative to the current chain. */
function evaluateTrust(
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
    return trustGap(
      { have: 0, need: 1 },
      `trust ${version} is not known to lead to the current trust`
    )
  }
  const refusal = checkCheckpoint(trust, context)
  if (refusal !== null) return refusal
  const { current } = chain
  if (current === null) {
    const own = countSigners(trust.body, 'root', trust)
    return trustGap(own, `trust ${version} has no known predecessor`)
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

/** Refuses an off-chain trust at or below the checkpoint, except the checkpoint itself. */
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
  // Intermediate trusts may bridge the gap, but cannot replace its own root signatures.
  const isGap = version > from + 1 && hasQuorum(own)
  const code = isGap ? 'TRUST_GAP' : 'THRESHOLD_NOT_MET'
  return { tag: 'pending', code, message, have: count.have, need: count.need }
}

function forked(version: number): StatementStatus {
  const message = `trust ${version} conflicts with another valid trust`
  return { tag: 'kept', code: 'TRUST_FORK', message }
}
