/** Reads and validates the `votes` and `endorse` sections of a policy file. */
import { isOtaError } from '../../base/errors.ts'
import { DAY, MINUTE } from '../../base/units.ts'
import {
  ballotOf,
  ballotWeightMax,
  endorserOf,
  withApprovalExtensions,
  type Ballot,
  type Endorser
} from '../../records/authority/approval-extensions.ts'
import type { Policy } from '../../records/authority/policy.ts'
import { fromZ32 } from '../../trust/z32.ts'
import {
  readCount,
  readDuration,
  readShare,
  readText,
  rejectField,
  type Section
} from './field-readers.ts'

type Shares = Pick<Policy['approvals'], 'votesNeedPpm' | 'votesAgainstPpm' | 'votesWithinMs'>

/** The operator vote and external endorsement that a release requires. */
export interface ApprovalTerms {
  readonly votes: Shares
  readonly ballot: Ballot | null
  readonly endorser: Endorser | null
}

/** Reads `votes` and `endorse`. The total voting weight, `votes.of`, defaults to `nodes`. */
export function readApprovalTerms(
  file: Section,
  approvals: Policy['approvals'],
  nodes: number
): ApprovalTerms {
  const section = file.section('votes')
  const votes = {
    votesNeedPpm: section.get('need', approvals.votesNeedPpm, readShare),
    votesAgainstPpm: section.get('against', approvals.votesAgainstPpm, readShare),
    votesWithinMs: section.get('within', approvals.votesWithinMs, readDuration)
  }
  const turnoutPpm = section.get('turnout', 0, readShare)
  const weight = section.get('of', Math.max(1, nodes), readCount)
  section.end()
  if (weight < 1 || weight > ballotWeightMax) {
    rejectField('votes.of', `must be between 1 and ${ballotWeightMax}`)
  }
  const isRequired = votes.votesNeedPpm > 0
  if (!isRequired && turnoutPpm > 0) rejectField('votes.turnout', 'requires votes.need')
  return {
    votes,
    ballot: isRequired ? { turnoutPpm, weight } : null,
    endorser: file.get('endorse', null, readEndorser)
  }
}

/** Returns the policy with the terms written into its fields and extensions. */
export function withApprovalTerms(
  policy: Policy,
  { votes, ballot, endorser }: ApprovalTerms
): Policy {
  const ext = withApprovalExtensions(policy.ext, { ballot, endorser })
  return { ...policy, approvals: { ...policy.approvals, ...votes }, ext }
}

/** Returns the path and reason of the first invalid term, or null. */
export function findApprovalError({ approvals, ext }: Policy): readonly [string, string] | null {
  if (ballotOf(ext) === 'unreadable') return ['votes', 'the terms cannot be read']
  if (endorserOf(ext) === 'unreadable') return ['endorse', 'the key cannot be read']
  const { votesNeedPpm, votesWithinMs } = approvals
  if (votesNeedPpm === 0) return null
  const isInRange = votesWithinMs >= MINUTE && votesWithinMs <= 90 * DAY
  return isInRange ? null : ['votes.within', 'must be between 1 minute and 90 days']
}

/** Reads `{ "key": z32, "name": text }`. */
function readEndorser(value: unknown, path: string): Endorser | null {
  if (value === null) return null
  if (typeof value !== 'object') return rejectField(path, 'must be { "key": KEY, "name": TEXT }')
  const { key, name, ...rest } = value as Readonly<Record<string, unknown>>
  const [extra] = Object.keys(rest)
  if (extra !== undefined) rejectField(`${path}.${extra}`, 'unknown field')
  const text = readText(name, `${path}.name`)
  if (!/^[^\p{Cc}]{1,32}$/u.test(text)) rejectField(`${path}.name`, 'must be 1 to 32 characters')
  return { key: readKey(key, `${path}.key`), name: text }
}

function readKey(value: unknown, path: string): Endorser['key'] {
  try {
    return fromZ32(readText(value, path))
  } catch (error) {
    if (!isOtaError(error) || error.code === 'POLICY_INVALID') throw error
    return rejectField(path, 'must be an Ed25519 key in z-base-32, 52 characters')
  }
}
