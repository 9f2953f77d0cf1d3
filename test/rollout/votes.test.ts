// Votes of operators: what they let start, what they stop, and who counts for how much.
import test from 'brittle'
import { assert, nat, property, shuffledSubarray } from 'fast-check'
import { alloc, toHex, type Bytes } from '../../lib/base/bytes.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../lib/base/units.ts'
import { Pool } from '../../lib/crowd/pool.ts'
import type { PoolSeat } from '../../lib/crowd/sets/seats.ts'
import { encodeEvidence, sealEvidence } from '../../lib/records/evidence/envelope.ts'
import type { Evidence, Vote } from '../../lib/records/evidence/evidence.ts'
import { resultOf } from '../../lib/rollout/assent/votes.ts'
import { readPolicyFile } from '../../lib/rollout/plan/file.ts'
import { World, type WorldNode, type WorldOptions } from './world.ts'

const votes = { need: 50, against: '20.1%', turnout: 60, within: '4h', of: 5 }

function policy(more: object = { votes }) {
  return readPolicyFile({ plan: 'small', ...more }, { nodes: 5 }).policy
}

interface Play {
  readonly world: World
  readonly release: Bytes
}

/** Five nodes with a vote each run the first release; the second one asks for their votes. */
function play(terms: object = { votes }, options: Partial<WorldOptions> = {}): Play {
  const world = new World({ nodes: 0, ...options })
  for (let i = 0; i < 5; i++) world.addNode({ mayVote: true, operator: `o${i % 2}` })
  world.installed(world.release(1, policy({})))
  world.run(5 * SECOND)
  return { world, release: world.release(2, policy(terms)) }
}

type Choice = Vote['choice']

function ballot(
  { world, release }: Play,
  node: WorldNode,
  choice: Choice,
  { seq = 1, resume = 0, atMs = world.nowMs, reason = '' } = {}
): Evidence {
  const place = { subject: release.slice(0, 16), stage: 0, interval: resume, seq, ttlS: 0 }
  const draft = { ...place, body: { tag: 'vote', vote: { choice, reason } } as const }
  const bare = encodeEvidence(world.network.id, node.key, Math.floor(atMs / SECOND), draft)
  return sealEvidence(bare, alloc(64))
}

const said = ({ world }: Play) =>
  world.nodes[0]?.decision?.conditions.find(({ id }) => id === 'votes')

test('nobody starts before enough have voted for it', (t) => {
  const it = play()
  const { world, release } = it
  world.run(HOUR)
  t.is(world.running(release), 0)
  t.alike([said(it)?.ok, said(it)?.code], [false, 'VOTE_NOT_MET'])
  const text = said(it)?.text ?? ''
  t.ok(/^0 yes, 0 no of 5: the vote is open for \d h$/.test(text), text)
  for (const node of world.nodes.slice(0, 3)) t.is(world.hear(ballot(it, node, 1)), 'accepted')
  world.run(MINUTE)
  t.is(world.running(release), 0, 'two could still refuse it')
  world.hear(ballot(it, world.nodes[3]!, 0))
  world.hear(ballot(it, world.nodes[4]!, 1))
  world.run(3 * HOUR)
  t.is(world.running(release), 5)
})

test('what is missing when the vote closes counts for nobody; then the shares decide', (t) => {
  const it = play()
  for (const node of it.world.nodes.slice(0, 3)) it.world.hear(ballot(it, node, 1))
  it.world.run(6 * HOUR)
  t.is(it.world.running(it.release), 5, 'three of five voted, all of them yes')
  const short = play()
  for (const node of short.world.nodes.slice(0, 2)) short.world.hear(ballot(short, node, 1))
  short.world.run(6 * HOUR)
  t.is(short.world.running(short.release), 0, 'a turnout of two is too small')
  t.ok(said(short)?.text.includes('closed'), said(short)?.text)
  const next = short.world.release(3, policy({}))
  short.world.run(3 * HOUR)
  t.is(short.world.running(next), 5, 'and the next release does not wait behind it')
})

test('a veto holds, with its reason; who changes her mind is counted anew', (t) => {
  const it = play()
  const { world, release } = it
  const [a, b, ...others] = world.nodes
  for (const node of others) world.hear(ballot(it, node, 1))
  world.hear(ballot(it, a!, -1, { reason: 'breaks arm64' }))
  world.hear(ballot(it, b!, -1))
  world.run(HOUR)
  t.is(world.running(release), 0)
  t.is(said(it)?.text, '3 yes, 2 no of 5: refused by vote ("breaks arm64")')
  world.hear(ballot(it, a!, 1, { seq: 2 }))
  t.is(world.hear(ballot(it, a!, -1, { seq: 1, reason: 'late' })), 'ignored', 'an older number')
  world.hear(ballot(it, b!, 0, { seq: 2 }))
  world.run(3 * HOUR)
  t.is(world.running(release), 5)
})

test('a resume of the signers asks anew', (t) => {
  const it = play()
  const { world, release } = it
  for (const node of world.nodes) world.hear(ballot(it, node, -1))
  world.run(5 * HOUR)
  world.control(release, { action: 'resume', resume: 1 })
  world.run(MINUTE)
  t.is(said(it)?.text, '0 yes, 0 no of 5: the vote is open for 3 h')
  for (const node of world.nodes) world.hear(ballot(it, node, 1, { resume: 1 }))
  world.run(3 * HOUR)
  t.is(world.running(release), 5)
})

test('S60 only old slots with the right to vote count, each once, and nobody twice', (t) => {
  const it = play({ plan: 'short', votes })
  const { world, release } = it
  const hex = toHex(release)
  const plain = world.addNode()
  const young = world.addNode({ mayVote: true, issuedMs: world.nowMs })
  t.is(world.hear(ballot(it, plain, 1)), 'ignored')
  t.is(world.hear(ballot(it, young, 1)), 'ignored')
  const [a, b] = world.nodes
  t.is(world.hear(ballot(it, a!, 1, { atMs: world.nowMs - 2_000 })), 'accepted')
  t.is(world.pool.votes(hex)?.yes, 1)
  world.hear(ballot(it, a!, -1))
  const { yes, no } = world.pool.votes(hex)!
  t.alike([yes, no], [0, 0], 'two words under one number say nothing')
  const late = world.pool.votes(hex)!.endMs + 2 * SECOND
  world.nowMs = late
  t.is(world.hear(ballot(it, b!, 1, { atMs: late })), 'ignored', 'it has closed')
  t.is(world.hear(ballot(it, b!, 1, { seq: 17 })), 'ignored', 'more words than a slot has')
})

test('S60 where five operators vote none counts for more than a fifth', (t) => {
  const world = new World({ nodes: 0 })
  for (let i = 0; i < 14; i++) {
    world.addNode({ mayVote: true, operator: i < 10 ? 'big' : `small${i}` })
  }
  world.installed(world.release(1, policy({})))
  const release = world.release(2, policy({ votes: { ...votes, of: 20 } }))
  const it = { world, release }
  const hex = toHex(release)
  for (const node of world.nodes.slice(0, 13)) world.hear(ballot(it, node, 1))
  t.is(world.pool.votes(hex)?.yes, 13, 'four operators')
  world.hear(ballot(it, world.nodes[13]!, -1))
  const counted = world.pool.votes(hex)!
  t.alike([counted.yes, counted.no], [4 + 3, 1], 'the fifth')
})

test('S61 in an open network a vote delays, and forces neither a start nor a stop', (t) => {
  const it = play({ votes, gate: { openHold: '2h' } }, { open: true })
  const { world, release } = it
  for (const node of world.nodes) world.hear(ballot(it, node, 1))
  world.run(3 * HOUR)
  t.is(world.running(release), 0, 'yes opens nothing before its time')
  world.run(4 * HOUR)
  t.is(world.running(release), 5)
  const no = play({ votes, gate: { openHold: '2h' } }, { open: true })
  for (const node of no.world.nodes) no.world.hear(ballot(no, node, -1))
  no.world.run(5 * HOUR)
  t.is(no.world.running(no.release), 0, 'no holds for the time of a hold')
  no.world.run(4 * HOUR)
  t.is(no.world.running(no.release), 5, 'and no longer')
})

test('the same votes in any order, some of them twice, give the same count', (t) => {
  const it = play()
  const { world } = it
  const hex = toHex(it.release)
  const seat: PoolSeat = { issuedMs: 0, operator: 'one', lag: 0, mayVote: true, weight: 3 }
  const all = world.nodes.flatMap((node, i) => [
    ballot(it, node, 1),
    ballot(it, node, i % 2 === 0 ? -1 : 0, { seq: 2, reason: `r${i}` }),
    ballot(it, node, 1, { seq: i < 2 ? 2 : 3 })
  ])
  const count = (votesHeard: readonly Evidence[]) => {
    const pool = new Pool(world.believed, { verify: () => true, seatOf: () => seat })
    for (const one of votesHeard) pool.add(one, world.nowMs)
    return JSON.stringify(pool.votes(hex))
  }
  const expected = count(all)
  t.ok(expected.includes('"yes":9'), expected)
  assert(
    property(shuffledSubarray([...all, ...all], { minLength: 30 }), (order) => {
      return count(order) === expected
    }),
    { numRuns: 50 }
  )
  t.pass('fifty orders')
})

test('a result is told early only when the missing votes could not change it', (t) => {
  const shares = { needPpm: 500_000, againstPpm: 300_000, turnoutPpm: 0 }
  const weight = nat(30)
  assert(
    property(weight, weight, weight, weight, (yes, no, abstain, missing) => {
      const of = Math.max(1, yes + no + abstain + missing)
      const count = { yes, no, abstain, of, voters: 0, reasons: [], endMs: DAY }
      const early = resultOf(count, shares, 0)
      if (early === 'open') return true
      const ends = [
        resultOf({ ...count, yes: yes + missing }, shares, DAY + 1),
        resultOf({ ...count, no: no + missing }, shares, DAY + 1),
        resultOf({ ...count, abstain: abstain + missing }, shares, DAY + 1)
      ]
      return ends.every((end) => end === early)
    })
  )
  t.pass('whatever the others say')
})
