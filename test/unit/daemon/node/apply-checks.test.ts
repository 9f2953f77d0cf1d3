// `ota-node apply` refuses a blocked release with an error code, but accepts one that is only
// waiting.
import test from 'brittle'
import type { Traffic } from '../../../../lib/host/launcher/types.ts'
import type { Bytes } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { emptyState } from '../../../../lib/core/cutover/journal-replay.ts'
import type { CutoverState } from '../../../../lib/core/cutover/state.ts'
import { applyRefusal } from '../../../../lib/daemon/node/views/apply-refusal.ts'
import { isNotifyOnly, type NodeSnapshot } from '../../../../lib/daemon/node/views/snapshot.ts'
import { noOverrides } from '../../../../lib/daemon/node/operator/overrides.ts'
import { buildStatus } from '../../../../lib/daemon/node/views/status.ts'
import { explainRelease } from '../../../../lib/daemon/node/views/why.ts'
import type { WhyView } from '../../../../lib/daemon/node/views/views.ts'
import { conditionOrder } from '../../../../lib/core/rollout/state/decision.ts'
import { decide } from '../../../../lib/core/rollout/decide/decide.ts'
import type { DecideInput, SelfFacts } from '../../../../lib/core/rollout/state/input.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { wireVersions } from '../../../../lib/core/records/frames/connection.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { nodePair } from '../../../support/core/statements.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'

const policy = readPolicyFile({ plan: 'small' }, { nodes: 3 }).policy
const noTraffic = { connections: 0, lost: 0 } as Traffic

/** Three nodes on the first of two releases. */
function createFleet(): {
  readonly testFleet: SimulatedFleet
  readonly first: Bytes
  readonly next: Bytes
} {
  const fleet = new SimulatedFleet({ nodes: 3 })
  const first = fleet.installFirst(policy, 5 * SECOND)
  return { testFleet: fleet, first, next: fleet.release(2, policy) }
}

interface Overrides {
  readonly self?: Partial<SelfFacts>
  readonly network?: Partial<DecideInput['network']>
  readonly node?: Partial<DecideInput['node']>
  readonly state?: Partial<CutoverState>
  readonly nowMs?: number
  readonly doubled?: number
}

/** The status snapshot of the first node. */
function snapshotOf(fleet: SimulatedFleet, overrides: Overrides = {}): NodeSnapshot {
  const base = fleet.inputOf(fleet.nodes[0]!)
  const nowMs = overrides.nowMs ?? base.nowMs
  const self = { ...base.self, ...overrides.self }
  const node = { ...base.node, ...overrides.node }
  const network = { ...base.network, ...overrides.network }
  const { running } = node
  const pointer = running === null ? null : { release: toZ32(running), prev: null }
  return {
    options: {
      network: fleet.network.id,
      pair: nodePair(1),
      membership: null,
      platform: self.platform,
      channel: self.channel,
      tier: 1,
      level: self.level,
      daemon: '0.1.0',
      pids: { daemon: 1, launcher: 1 }
    },
    authorityInput: {
      trustState: fleet.trustState,
      pool: fleet.pool,
      nowMs,
      clockSkewMs: network.clockSkewMs,
      platform: self.platform,
      attest: self.attest ?? 0
    },
    // Only these two pointer fields are read.
    state: { ...emptyState, pointer, held: self.hold, ...overrides.state } as CutoverState,
    persisted: {
      ownUpgrade: null,
      attempts: {},
      failedUnder: {},
      obeyed: {},
      migration: null,
      fixes: [],
      cores: [],
      applied: [],
      checks: null,
      shadowed: null,
      restarted: null,
      switched: null
    },
    overrides: noOverrides,
    unfit: [],
    decision: decide({ ...base, nowMs, self, node, network }),
    launcher: {
      pid: 1,
      daemonStarts: 1,
      slots: { a: null, b: null },
      routed: null,
      armed: null,
      listens: {},
      traffic: { a: noTraffic, b: noTraffic },
      refused: 0
    },
    gossip: { peers: () => [], address: () => null },
    member: true,
    slotClashes: overrides.doubled ?? 0,
    alarms: [],
    download: { progress: null, failure: null },
    shortfalls: new Map()
  }
}

function codeFor(snapshot: NodeSnapshot, id: Bytes): string | null {
  return (
    applyRefusal(explainRelease(snapshot, id), { isNotifyOnly: isNotifyOnly(snapshot, id) })
      ?.code ?? null
  )
}

/** A view in which all these conditions are unmet. */
function failing(ids: readonly string[]): WhyView {
  const conditions = ids.map((id) => ({ id, ok: false, text: id }))
  const plain = {
    release: null,
    label: '',
    state: 'waiting',
    sentence: '',
    first: null,
    place: null
  } as const
  return { ...plain, nextAtMs: null, conditions }
}

test('a release that is only waiting for its turn is not refused', (t) => {
  const { testFleet, next } = createFleet()
  const snapshot = snapshotOf(testFleet)
  t.is(codeFor(snapshot, next), null)
  t.ok(explainRelease(snapshot, next).first !== null, 'even though it is waiting')
  t.is(codeFor(snapshotOf(testFleet, { self: { level: 'stage' } }), next), null, 'level stage')
})

test('a blocked release is refused with the code of the reason', (t) => {
  const { testFleet, first, next } = createFleet()
  t.is(codeFor(snapshotOf(testFleet, { self: { hold: true } }), next), 'HELD')
  t.is(codeFor(snapshotOf(testFleet, { self: { level: 'notify' } }), next), 'HELD')
  t.is(codeFor(snapshotOf(testFleet, { self: { platform: 'darwin-arm64' } }), next), 'NOT_ELIGIBLE')
  const own = { release: next, why: 'own', retryAtMs: null } as const
  t.is(codeFor(snapshotOf(testFleet, { node: { quarantine: [own] } }), next), 'QUARANTINED')
  const expiresMs = testFleet.trustState.trust!.body.expiresMs
  t.is(codeFor(snapshotOf(testFleet, { nowMs: expiresMs + 1 }), next), 'TRUST_EXPIRED')
  const fast = snapshotOf(testFleet, { network: { clockSkewMs: 2 * HOUR } })
  t.is(codeFor(fast, next), 'CLOCK_SKEW')
  t.ok(buildStatus(fast).alarms.includes('CLOCK_SKEW'), 'shown in the status')
  const raisesAlarm = (clockSkewMs: number): boolean =>
    buildStatus(snapshotOf(testFleet, { network: { clockSkewMs } })).alarms.includes('CLOCK_SKEW')
  t.ok(raisesAlarm(-6 * MINUTE), 'a clock ahead of its peers raises the alarm')
  t.absent(raisesAlarm(6 * MINUTE) || raisesAlarm(-4 * MINUTE))
  const upgraded = snapshotOf(testFleet, { node: { running: next } })
  t.is(codeFor(upgraded, first), 'ROLLBACK_REFUSED', 'no downgrade (S41)')
})

test('S79 a daemon outside the protocol range of its network is blocked', (t) => {
  const gone = wireVersions.high + 1
  const fleet = new SimulatedFleet({ nodes: 3, trust: { protoLow: gone, protoHigh: gone } })
  const next = fleet.release(1, policy)
  const snapshot = snapshotOf(fleet)
  t.is(codeFor(snapshot, next), 'PROTOCOL_RANGE')
  t.ok(explainRelease(snapshot, next).conditions[0]?.text.includes(`gossip protocol ${gone}`))
  const { alarms, worst } = buildStatus(snapshot)
  t.alike([alarms, worst], [['PROTOCOL_RANGE'], 'PROTOCOL_RANGE'])
  t.alike(buildStatus(snapshotOf(createFleet().testFleet)).alarms, [])
})

test('a first install waits until sources agree on the newest trust (TRUST_UNSETTLED)', (t) => {
  const fleet = new SimulatedFleet({ nodes: 3 })
  const next = fleet.release(1, policy)
  const fresh = { node: { running: null }, network: { trustSettled: false } }
  t.is(codeFor(snapshotOf(fleet, fresh), next), 'TRUST_UNSETTLED')
  t.is(codeFor(snapshotOf(fleet, { node: { running: null } }), next), null)
})

test('a pause, an abort and an unfinished earlier rollout each fail with their error code', (t) => {
  const { testFleet, next } = createFleet()
  testFleet.run(30 * SECOND)
  const later = testFleet.release(3, policy)
  t.is(codeFor(snapshotOf(testFleet), later), 'QUEUED')
  const applyNow = { isNotifyOnly: false, now: true }
  t.is(
    applyRefusal(explainRelease(snapshotOf(testFleet), later), applyNow),
    null,
    'apply --now skips the queue'
  )
  testFleet.control(next, { action: 'pause' })
  t.is(codeFor(snapshotOf(testFleet), next), 'PAUSED')
  testFleet.control(next, { action: 'abort' })
  t.is(codeFor(snapshotOf(testFleet), next), 'HALTED')
})

test('a slot claimed by two keys raises an alarm (SLOT_CLASH)', (t) => {
  const { testFleet } = createFleet()
  t.absent(buildStatus(snapshotOf(testFleet)).alarms.includes('SLOT_CLASH'))
  t.ok(buildStatus(snapshotOf(testFleet, { doubled: 1 })).alarms.includes('SLOT_CLASH'))
})

test('each condition either has a code or only delays, and the first code wins', (t) => {
  const options = { isNotifyOnly: false }
  const free = conditionOrder.filter((id) => applyRefusal(failing([id]), options) === null)
  const waits = ['level', 'age', 'window', 'consent', 'weight', 'tier', 'place', 'shadow', 'gate']
  t.alike(free, [...waits, 'jitter', 'space', 'ready', 'group'])
  t.is(applyRefusal(failing(['place', 'floor', 'pause']), options)?.code, 'ROLLBACK_REFUSED')
  const forked = { id: 'trust', ok: false, text: 'two trusts', code: 'TRUST_FORK' } as const
  const why: WhyView = { ...failing([]), conditions: [forked] }
  t.is(applyRefusal(why, options)?.code, 'TRUST_FORK', 'a condition can carry its own code')
  t.is(applyRefusal(failing([]), options), null)
})

test('status counts the requests cut in both proxies', (t) => {
  const snapshot = snapshotOf(createFleet().testFleet)
  const slot = {
    release: 'r',
    tree: 'r',
    gen: '0-1',
    status: 'up',
    pid: 2,
    ports: {},
    restart: true,
    exits: [],
    level: 0,
    live: true,
    inc: 1,
    word: null,
    dropped: 0
  } as const
  const relayed = { connections: 1, open: 0, lost: 1 }
  const launcher = {
    ...snapshot.launcher,
    slots: { a: slot, b: slot },
    traffic: { a: relayed, b: relayed },
    hold: { passed: 0, held: 0, lost: 5, turnedAway: 0 }
  }
  t.is(buildStatus({ ...snapshot, launcher }).app?.lost, 7)
})
