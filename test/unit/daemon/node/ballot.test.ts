// Drafting an operator's vote. Votes that would not count are refused before signing.
import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { HOUR, SECOND } from '../../../../lib/core/base/units.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import type { PoolMember } from '../../../../lib/core/evidence/membership/pool-member.ts'
import {
  draftVote,
  parseChoice,
  type VoteRequest,
  type Voter
} from '../../../../lib/core/rollout/approval/votes.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import type { Evidence } from '../../../../lib/core/records/evidence/types.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { signEvidence } from '../../../../lib/core/trust/sign.ts'
import { trustStateWith } from '../../../support/core/role-evidence.ts'
import {
  foundNetwork,
  idOf,
  idOfStatement,
  makeRelease,
  person,
  signRelease,
  testNowMs
} from '../../../support/core/statements.ts'
import { codeOf } from '../../../support/error-code.ts'

const node = person(30)

function policy(votes: object): Policy {
  return readPolicyFile({ plan: 'short', votes }, { nodes: 100 }).policy
}

function setUp(member: PoolMember | null = { issuedMs: 0, operator: 'a', lag: 0, mayVote: true }) {
  const network = foundNetwork({ issuedMs: testNowMs - 900 * HOUR })
  const asked = signRelease(
    network.id,
    makeRelease(network.id, { policy: policy({ need: 50, within: '1d' }) })
  )
  const other = signRelease(network.id, makeRelease(network.id, { seq: 2, policy: policy({}) }))
  const trustState = trustStateWith(network, asked, other)
  const pool = new Pool(trustState, { memberOf: () => member })
  const published: Evidence[] = []
  const voter: Voter = {
    trustState,
    pool,
    nodeKey: node.key,
    ownEvidence: published,
    nowMs: testNowMs + SECOND
  }
  const vote = (ballot: Partial<VoteRequest> = {}, nowMs = voter.nowMs) => {
    const whole = { release: idOfStatement(asked), choice: 'yes', reason: '', ...ballot } as const
    const draft = draftVote({ ...voter, nowMs }, whole)
    if (draft === null) return null
    const evidence = signEvidence(network.id, node, draft, Math.floor(nowMs / SECOND))
    published.push(evidence)
    return evidence
  }
  return { pool, vote, asked: idOfStatement(asked), other: idOfStatement(other) }
}

test('a vote is signed once and replaced by a higher sequence number', (t) => {
  const { pool, vote, asked } = setUp()
  const counts = () => {
    const { yes, no } = pool.votes(toHex(asked))!
    return [yes, no]
  }
  const first = vote()!
  t.is(pool.offer(first.wire, testNowMs + SECOND).answer, 'accepted')
  t.alike(counts(), [1, 0])
  t.is(vote(), null, 'an identical vote is not signed again')
  const second = vote({ choice: 'no', reason: ' breaks arm64 ' })!
  t.alike([first.seq, second.seq], [1, 2])
  t.is(pool.offer(second.wire, testNowMs + SECOND).answer, 'accepted')
  t.is(pool.offer(first.wire, testNowMs + SECOND).answer, 'ignored')
  t.alike(counts(), [0, 1])
  t.alike(pool.votes(toHex(asked))?.reasons, ['breaks arm64'])
})

test('each kind of invalid vote has its error code', async (t) => {
  const { vote, other } = setUp()
  const code = async (ballot: Partial<VoteRequest>, nowMs?: number) =>
    await codeOf(() => vote(ballot, nowMs))
  t.is(await code({ release: idOf(99) }), 'THRESHOLD_NOT_MET')
  t.is(await code({ release: other }), 'NOTHING_TO_DO')
  t.is(await code({}, testNowMs + 25 * HOUR), 'VOTE_CLOSED')
  t.is(await code({ reason: 'x'.repeat(65) }), 'USAGE')
  const ineligible: readonly (PoolMember | null)[] = [
    null,
    { issuedMs: 0, operator: 'a', lag: 0 },
    { issuedMs: testNowMs, operator: 'a', lag: 0, mayVote: true }
  ]
  for (const member of ineligible) {
    t.is(await codeOf(() => setUp(member).vote()), 'NOT_ELIGIBLE')
  }
  t.is(await codeOf(() => parseChoice('maybe')), 'USAGE')
  t.is(parseChoice('abstain'), 'abstain')
})

test('a node may vote at most sixteen times on a release', async (t) => {
  const { vote } = setUp()
  for (let i = 0; i < 16; i++) t.ok(vote({ reason: `${i}` }))
  t.is(await codeOf(() => vote({ reason: 'more' })), 'OVER_LIMIT')
})
