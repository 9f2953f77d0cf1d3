// Tests operator votes: thresholds, vetoes, eligibility and weighting.
import test from 'brittle'
import { assert, nat, property, shuffledSubarray } from 'fast-check'
import { alloc, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import type { PoolMember } from '../../../../lib/core/evidence/membership/pool-member.ts'
import { encodeEvidence, sealEvidence } from '../../../../lib/core/records/evidence/envelope.ts'
import type { Evidence, Vote } from '../../../../lib/core/records/evidence/types.ts'
import { voteResult } from '../../../../lib/core/rollout/approval/votes.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import {
  SimulatedFleet,
  type SimulatedNode,
  type SimulatedFleetOptions
} from '../../../support/core/rollout/simulated-fleet.ts'

const votes = { need: 50, against: '20.1%', turnout: 60, within: '4h', of: 5 }

function policy(overrides: object = { votes }) {
  return readPolicyFile({ plan: 'small', ...overrides }, { nodes: 5 }).policy
}

interface Fixture {
  readonly fleet: SimulatedFleet
  readonly release: Bytes
}

/** Five nodes with a vote each run the first release; the second one asks for their votes. */
function setup(terms: object = { votes }, options: Partial<SimulatedFleetOptions> = {}): Fixture {
  const fleet = new SimulatedFleet({ nodes: 0, ...options })
  for (let i = 0; i < 5; i++) fleet.addNode({ mayVote: true, operator: `o${i % 2}` })
  fleet.installFirst(policy({}), 5 * SECOND)
  return { fleet, release: fleet.release(2, policy(terms)) }
}

type Choice = Vote['choice']

function ballot(
  { fleet, release }: Fixture,
  node: SimulatedNode,
  choice: Choice,
  { seq = 1, resume = 0, atMs = fleet.nowMs, reason = '' } = {}
): Evidence {
  const place = { subject: release.slice(0, 16), stage: 0, interval: resume, seq, ttlS: 0 }
  const draft = { ...place, body: { tag: 'vote', vote: { choice, reason } } as const }
  const bare = encodeEvidence(fleet.network.id, node.key, Math.floor(atMs / SECOND), draft)
  return sealEvidence(bare, alloc(64))
}

const voteCondition = ({ fleet }: Fixture) =>
  fleet.nodes[0]?.decision?.conditions.find(({ id }) => id === 'votes')

test('no node upgrades until the vote passes', (t) => {
  const fixture = setup()
  const { fleet, release } = fixture
  fleet.run(HOUR)
  t.is(fleet.running(release), 0)
  t.alike([voteCondition(fixture)?.ok, voteCondition(fixture)?.code], [false, 'VOTE_NOT_MET'])
  const text = voteCondition(fixture)?.text ?? ''
  t.ok(/^0 yes, 0 no of 5: the vote is open for \d h$/.test(text), text)
  for (const node of fleet.nodes.slice(0, 3))
    t.is(fleet.deliver(ballot(fixture, node, 1)), 'accepted')
  fleet.run(MINUTE)
  t.is(fleet.running(release), 0, 'two could still refuse it')
  fleet.deliver(ballot(fixture, fleet.nodes[3]!, 0))
  fleet.deliver(ballot(fixture, fleet.nodes[4]!, 1))
  fleet.run(3 * HOUR)
  t.is(fleet.running(release), 5)
})

test('when the vote closes, turnout and the votes cast decide', (t) => {
  const fixture = setup()
  for (const node of fixture.fleet.nodes.slice(0, 3))
    fixture.fleet.deliver(ballot(fixture, node, 1))
  fixture.fleet.run(6 * HOUR)
  t.is(fixture.fleet.running(fixture.release), 5, 'three of five voted, all of them yes')
  const short = setup()
  for (const node of short.fleet.nodes.slice(0, 2)) short.fleet.deliver(ballot(short, node, 1))
  short.fleet.run(6 * HOUR)
  t.is(short.fleet.running(short.release), 0, 'a turnout of two is too small')
  t.ok(voteCondition(short)?.text.includes('closed'), voteCondition(short)?.text)
  const next = short.fleet.release(3, policy({}))
  short.fleet.run(3 * HOUR)
  t.is(short.fleet.running(next), 5, 'the next release is not blocked')
})

test('a veto blocks with its reason, and a later vote replaces it', (t) => {
  const fixture = setup()
  const { fleet, release } = fixture
  const [a, b, ...others] = fleet.nodes
  for (const node of others) fleet.deliver(ballot(fixture, node, 1))
  fleet.deliver(ballot(fixture, a!, -1, { reason: 'breaks arm64' }))
  fleet.deliver(ballot(fixture, b!, -1))
  fleet.run(HOUR)
  t.is(fleet.running(release), 0)
  t.is(voteCondition(fixture)?.text, '3 yes, 2 no of 5: refused by vote ("breaks arm64")')
  fleet.deliver(ballot(fixture, a!, 1, { seq: 2 }))
  t.is(
    fleet.deliver(ballot(fixture, a!, -1, { seq: 1, reason: 'late' })),
    'ignored',
    'older sequence number'
  )
  fleet.deliver(ballot(fixture, b!, 0, { seq: 2 }))
  fleet.run(3 * HOUR)
  t.is(fleet.running(release), 5)
})

test('a lost vote gives way to the next release without waiting for the deadline', (t) => {
  for (const [against, noVotes] of [
    ['20%', 1],
    [0, 3]
  ] as const) {
    const fixture = setup({ votes: { ...votes, against } })
    const { fleet, release } = fixture
    for (const node of fleet.nodes.slice(0, noVotes)) fleet.deliver(ballot(fixture, node, -1))
    fleet.run(MINUTE)
    t.is(fleet.nodes[0]?.decision?.view.phase, 'stalled')
    const next = fleet.release(3, policy())
    for (const node of fleet.nodes) fleet.deliver(ballot({ fleet, release: next }, node, 1))
    fleet.run(5 * MINUTE)
    t.alike([fleet.running(release), fleet.running(next)], [0, 1])
  }
})

test('a veto during the rollout gives way to the next release', (t) => {
  const fixture = setup()
  const { fleet, release } = fixture
  for (const node of fleet.nodes) fleet.deliver(ballot(fixture, node, 1))
  fleet.run(5 * MINUTE)
  for (const node of fleet.nodes) fleet.deliver(ballot(fixture, node, -1, { seq: 2 }))
  t.is(fleet.running(release), 1)
  const next = fleet.release(3, policy({}))
  fleet.run(5 * MINUTE)
  t.is(fleet.running(next), 1)
})

test('a resume opens a new vote', (t) => {
  const fixture = setup()
  const { fleet, release } = fixture
  for (const node of fleet.nodes) fleet.deliver(ballot(fixture, node, -1))
  fleet.run(5 * HOUR)
  fleet.control(release, { action: 'resume', resume: 1 })
  fleet.run(MINUTE)
  t.is(voteCondition(fixture)?.text, '0 yes, 0 no of 5: the vote is open for 3 h')
  for (const node of fleet.nodes) fleet.deliver(ballot(fixture, node, 1, { resume: 1 }))
  fleet.run(3 * HOUR)
  t.is(fleet.running(release), 5)
})

test('S60 only established members with voting rights count, once each', (t) => {
  const fixture = setup({ plan: 'short', votes })
  const { fleet, release } = fixture
  const hex = toHex(release)
  const plain = fleet.addNode()
  const young = fleet.addNode({ mayVote: true, issuedMs: fleet.nowMs })
  t.is(fleet.deliver(ballot(fixture, plain, 1)), 'ignored')
  t.is(fleet.deliver(ballot(fixture, young, 1)), 'ignored')
  const [a, b] = fleet.nodes
  t.is(fleet.deliver(ballot(fixture, a!, 1, { atMs: fleet.nowMs - 2_000 })), 'accepted')
  t.is(fleet.pool.votes(hex)?.yes, 1)
  fleet.deliver(ballot(fixture, a!, -1))
  const { yes, no } = fleet.pool.votes(hex)!
  t.alike([yes, no], [0, 0], 'conflicting votes cancel out')
  const late = fleet.pool.votes(hex)!.endMs + 2 * SECOND
  fleet.nowMs = late
  t.is(fleet.deliver(ballot(fixture, b!, 1, { atMs: late })), 'ignored', 'the vote has closed')
  t.is(
    fleet.deliver(ballot(fixture, b!, 1, { seq: 17 })),
    'ignored',
    'sequence number above the limit'
  )
})

test('S60 with five voting operators, each is capped at a fifth', (t) => {
  const fleet = new SimulatedFleet({ nodes: 0 })
  for (let i = 0; i < 14; i++) {
    fleet.addNode({ mayVote: true, operator: i < 10 ? 'big' : `small${i}` })
  }
  fleet.installed(fleet.release(1, policy({})))
  const release = fleet.release(2, policy({ votes: { ...votes, of: 20 } }))
  const fixture = { fleet, release }
  const hex = toHex(release)
  for (const node of fleet.nodes.slice(0, 13)) fleet.deliver(ballot(fixture, node, 1))
  t.is(fleet.pool.votes(hex)?.yes, 13, 'four operators')
  fleet.deliver(ballot(fixture, fleet.nodes[13]!, -1))
  const counted = fleet.pool.votes(hex)!
  t.alike([counted.yes, counted.no], [4 + 3, 1], 'the fifth')
})

test('S61 in an open network a vote can only delay a release', (t) => {
  const fixture = setup({ votes, gate: { openHold: '2h' } }, { open: true })
  const { fleet, release } = fixture
  for (const node of fleet.nodes) fleet.deliver(ballot(fixture, node, 1))
  fleet.run(3 * HOUR)
  t.is(fleet.running(release), 0, 'yes votes do not close the vote early')
  fleet.run(4 * HOUR)
  t.is(fleet.running(release), 5)
  const no = setup({ votes, gate: { openHold: '2h' } }, { open: true })
  for (const node of no.fleet.nodes) no.fleet.deliver(ballot(no, node, -1))
  no.fleet.run(5 * HOUR)
  t.is(no.fleet.running(no.release), 0, 'no votes block for `openHold`')
  no.fleet.run(4 * HOUR)
  t.is(no.fleet.running(no.release), 5, 'and no longer')
})

test('the tally is independent of order and duplicates', async (t) => {
  const fixture = setup()
  const { fleet } = fixture
  const hex = toHex(fixture.release)
  const member: PoolMember = { issuedMs: 0, operator: 'one', lag: 0, mayVote: true, weight: 3 }
  const all = fleet.nodes.flatMap((node, i) => [
    ballot(fixture, node, 1),
    ballot(fixture, node, i % 2 === 0 ? -1 : 0, { seq: 2, reason: `r${i}` }),
    ballot(fixture, node, 1, { seq: i < 2 ? 2 : 3 })
  ])
  const count = (votesHeard: readonly Evidence[]) => {
    const pool = new Pool(fleet.trustState, { verify: () => true, memberOf: () => member })
    for (const vote of votesHeard) pool.add(vote, fleet.nowMs)
    return JSON.stringify(pool.votes(hex))
  }
  const expected = count(all)
  t.ok(expected.includes('"yes":9'), expected)
  await assert(
    property(shuffledSubarray([...all, ...all], { minLength: 30 }), (order) => {
      return count(order) === expected
    }),
    { numRuns: 50 }
  )
  t.pass('fifty orders')
})

test('a vote is decided early only if the missing votes cannot change it', async (t) => {
  const shares = { needPpm: 500_000, againstPpm: 300_000, turnoutPpm: 0 }
  const weight = nat(30)
  await assert(
    property(weight, weight, weight, weight, (yes, no, abstain, missing) => {
      const of = Math.max(1, yes + no + abstain + missing)
      const count = { yes, no, abstain, of, voters: 0, reasons: [], endMs: DAY }
      const early = voteResult(count, shares, 0)
      if (early === 'open') return true
      const ends = [
        voteResult({ ...count, yes: yes + missing }, shares, DAY + 1),
        voteResult({ ...count, no: no + missing }, shares, DAY + 1),
        voteResult({ ...count, abstain: abstain + missing }, shares, DAY + 1)
      ]
      return ends.every((end) => (end === 'accepted') === (early === 'accepted'))
    })
  )
  t.pass('early results are final')
})
