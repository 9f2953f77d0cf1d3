import test, { type TestContext } from 'brittle'
import { equal, toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { Pool } from '../../../lib/core/evidence/pool.ts'
import type { OfferResult } from '../../../lib/core/evidence/gossip-interface.ts'
import type { PoolMember } from '../../../lib/core/evidence/membership/pool-member.ts'
import { signEvidence } from '../../../lib/core/trust/sign.ts'
import type { Decision } from '../../../lib/core/rollout/state/decision.ts'
import type { RolloutMemory } from '../../../lib/core/rollout/state/memory.ts'
import { readPolicyFile } from '../../../lib/core/rollout/plan/read-policy-file.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import type { EvidenceDraft } from '../../../lib/core/records/evidence/types.ts'
import {
  SimulatedFleet,
  type SimulatedNode,
  type SimulatedFleetOptions
} from '../../support/core/rollout/simulated-fleet.ts'
import { makeTrust, signTrust, wire } from '../../support/core/statements.ts'
import { rejects } from '../../support/net/rogue-peer.ts'
import {
  makeNodeWith,
  pairOf,
  type Node,
  type NodeOptions
} from '../../support/net/test-network.ts'
import { waitFor } from '../../support/wait.ts'

/**
 * A simulated fleet produces evidence. A separate node receives it over real connections and
 * decides from what arrived.
 */
const policy = (): Policy => {
  const gate = { settle: '1s', checkpoints: ['1s', '3s', '6s', '12s', '24s'] }
  const deadlines = { migrate: '1s', start: '2s', shadow: '1s' }
  const shadow = { policy: 'off' }
  return readPolicyFile({ plan: 'small', gate, deadlines, shadow }, { nodes: 20 }).policy
}

const member: PoolMember = { issuedMs: 0, operator: 'one', lag: 0 }

/** Twenty nodes that run the first release, and the second one under way. */
function fleetWith(options: Partial<SimulatedFleetOptions>): {
  fleet: SimulatedFleet
  release: Bytes
} {
  const fleet = new SimulatedFleet({ nodes: 20, ...options })
  fleet.installFirst(policy(), 5 * SECOND)
  return { fleet, release: fleet.release(2, policy()) }
}

/** A pool that takes memberships from the simulation and skips signature checks. */
class ObserverPool extends Pool {
  /** Reports that are listed but never served. */
  withheld: ReadonlySet<string> = new Set()
  ignored = 0

  constructor(fleet: SimulatedFleet, isLiar = false) {
    const memberOf = (hex: string): PoolMember | null =>
      isLiar || fleet.nodes.some((node) => node.hex === hex) ? member : null
    super(fleet.trustState, { verify: () => true, ...(fleet.options.open ? {} : { memberOf }) })
  }

  override offer(item: Bytes, nowMs: number): OfferResult {
    const offered = super.offer(item, nowMs)
    if (offered.answer === 'ignored') this.ignored += 1
    return offered
  }

  override get(id: Bytes): Bytes | null {
    return this.withheld.has(toHex(id)) ? null : super.get(id)
  }
}

type Observer = Node<ObserverPool>

async function join(
  t: TestContext,
  fleet: SimulatedFleet,
  { isLiar = false, ...options }: NodeOptions & { readonly isLiar?: boolean } = {}
): Promise<Observer> {
  const makePool = (): ObserverPool => new ObserverPool(fleet, isLiar)
  const wallMs = (): number => fleet.nowMs
  return await makeNodeWith(t, { network: fleet.network, makePool }, { wallMs, ...options })
}

const addressOf = (observer: Observer): string => observer.gossip.address()!

/** Copies the fleet's evidence into a node's pool. */
function copyEvidence(fleet: SimulatedFleet, { pool }: Observer): void {
  for (const { members } of fleet.pool.sets()) {
    for (const { wire: item } of members) pool.offer(item, fleet.nowMs)
  }
}

/** The node's decisions over `forMs` of simulated time, given only its own pool. */
function decideOver(
  fleet: SimulatedFleet,
  observer: Observer,
  of: SimulatedNode,
  forMs: number
): readonly Decision[] {
  const decisions: Decision[] = []
  let memory: RolloutMemory = of.memory
  for (let passedMs = 0; passedMs <= forMs; passedMs += Math.max(SECOND, forMs / 200)) {
    const input = fleet.inputOf({ ...of, memory })
    const { network } = input
    const coverage = (release: Bytes, resume: number): number =>
      observer.gossip.coverage(release, resume)
    const decision = fleet.decide({
      ...input,
      nowMs: fleet.nowMs + passedMs,
      pool: observer.pool,
      network: { ...network, settledSince: () => true, coverage }
    })
    memory = decision.memory
    decisions.push(decision)
  }
  return decisions
}

const haltedIn = (decisions: readonly Decision[], release: Bytes): boolean =>
  decisions.some(({ halted }) => halted.some((id) => equal(id, release)))

/** A false outcome report from a key without a slot. */
function lie(fleet: SimulatedFleet, release: Bytes, number: number, fails: boolean): Bytes {
  const base = { arm: 'canary', stratum: 1, dataMask: 0 } as const
  const outcome = fails
    ? ({ result: 'fail', cause: 'crash-loop', tries: 2 } as const)
    : ({ result: 'ok', cause: 'none', tries: 0 } as const)
  const draft: EvidenceDraft = {
    subject: release.slice(0, 16),
    stage: 1,
    interval: 0,
    seq: 2,
    ttlS: 0,
    body: { tag: 'outcome', outcome: { ...base, ...outcome, metrics: [] } }
  }
  const pair = pairOf(`sybil ${number}`)
  return signEvidence(fleet.network.id, pair, draft, Math.floor(fleet.nowMs / 1_000)).wire
}

const lies = 100

/** Connects a reader to an honest peer and to one that sends false successes and failures. */
async function deceive(t: TestContext, fleet: SimulatedFleet, release: Bytes): Promise<Observer> {
  const honest = await join(t, fleet)
  copyEvidence(fleet, honest)
  const liar = await join(t, fleet, { isLiar: true })
  const reader = await join(t, fleet, { peers: [addressOf(honest), addressOf(liar)] })
  await waitFor(
    'both are met',
    () => reader.gossip.peers().filter(({ ready }) => ready).length === 2
  )
  for (let number = 0; number < lies; number++) {
    liar.gossip.publish(lie(fleet, release, number, number % 2 === 0))
  }
  await waitFor('the fleet', () => reader.pool.members(fleet.nowMs).length === 20)
  return reader
}

test('S60 S61 reports from keys without a slot are ignored', async (t) => {
  const { fleet, release } = fleetWith({})
  const reader = await deceive(t, fleet, release)
  await waitFor('all false reports', () => reader.pool.ignored >= lies)
  t.is(reader.pool.reporters(toHex(release)).length, 0)
  const decisions = decideOver(fleet, reader, fleet.nodes[19]!, 10 * MINUTE)
  t.absent(haltedIn(decisions, release))
  const { good, failures, phase } = decisions.at(-1)!.view
  t.alike([good, failures, phase], [0, 0, 'filling'], 'the rollout neither stops nor widens')
  t.is(rejects(reader.events), 0)
})

test('S61 in an open network false reports only delay a release by a day', async (t) => {
  const { fleet, release } = fleetWith({ open: true })
  const reader = await deceive(t, fleet, release)
  const reportCount = (): number => reader.pool.reporters(toHex(release)).length
  await waitFor('all false reports', () => reportCount() === lies)
  const ready = { ...fleet.nodes[19]!, staged: release }
  const decisions = decideOver(fleet, reader, ready, 2 * DAY)
  t.absent(haltedIn(decisions, release))
  const holdIndex = decisions.findIndex(({ view }) => view.phase !== 'hold')
  t.ok(holdIndex > 90 && holdIndex < 110, `held for ${holdIndex} of 200 steps over two days`)
  t.ok(decisions.slice(holdIndex).some(({ act }) => act.tag === 'upgrade'))
})

test('S63 a node halts only once it has enough of the evidence', async (t) => {
  let turns = 0
  const behaves = (): 'good' | 'crash' => (turns++ < 8 ? 'good' : 'crash')
  // Low coverage prevents a fleet verdict that the reader could follow.
  const { fleet, release } = fleetWith({ behaves, coverage: 500_000 })
  // Snapshot a node before any reports exist.
  const late = { ...fleet.nodes[19]! }
  fleet.run(3 * MINUTE)
  const name = toHex(release)
  const reports = fleet.pool.reporters(name)
  const good = reports
    .filter(({ result }) => result.kind === 'passed')
    .map(({ live }) => live.idHex)
  t.ok(good.length >= 8 && reports.length > good.length)
  const peers: Observer[] = []
  for (let number = 0; number < 3; number++) {
    const peer = await join(t, fleet)
    copyEvidence(fleet, peer)
    peer.pool.withheld = new Set(good)
    peers.push(peer)
  }
  const reader = await join(t, fleet, { peers: peers.map(addressOf) })
  const reportCount = (): number => reader.pool.reporters(name).length
  await waitFor('failure reports', () => reportCount() === reports.length - good.length)
  await waitFor('reduced coverage', () => reader.gossip.coverage(release, 0) < 900_000)
  const before = decideOver(fleet, reader, late, HOUR)
  t.absent(haltedIn(before, release))
  for (const { pool } of peers) pool.withheld = new Set()
  await waitFor('the rest', () => reportCount() === reports.length)
  await waitFor('all of it', () => reader.gossip.coverage(release, 0) === 1_000_000)
  t.ok(haltedIn(decideOver(fleet, reader, late, HOUR), release))
})

test('S45 a long-offline node gets the new trust and the completed release', async (t) => {
  const { fleet, release } = fleetWith({})
  const away = fleet.nodes[7]!
  away.off = true
  fleet.run(4 * HOUR)
  t.is(fleet.running(release), 19)
  fleet.nowMs += 300 * DAY
  const later = makeTrust({ version: 2, issuedMs: fleet.nowMs, expiresMs: fleet.nowMs + 400 * DAY })
  const knows = [wire(fleet.network.first), wire(signTrust(fleet.network.id, later, [1, 2]))]
  const peer = await join(t, fleet, { knows })
  copyEvidence(fleet, peer)
  const reader = await join(t, fleet, { peers: [addressOf(peer)], knows: knows.slice(0, 1) })
  const { authority, pool } = reader
  await waitFor('the new trust', () => authority.trustState.trust?.body.version === 2)
  await waitFor('the majority', () => pool.verdicts(toHex(release)).tag === 'completed')
  const [first] = decideOver(fleet, reader, away, 0)
  t.alike([first!.act.tag, first!.about], ['fetch', release])
  t.alike(
    first!.evidence.filter(({ body }) => body.tag === 'enrol'),
    [],
    'the report is not counted'
  )
})
