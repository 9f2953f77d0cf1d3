// Tests brakes, attestations, beacons and control drafts with an in-memory disk and a simulated
// clock.
import test from 'brittle'
import { alloc, equal, toText } from '../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { requireBeaconRole, runBeacon } from '../../../../lib/publisher/network/beacon-loop.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import { readEvidenceJournal } from '../../../../lib/publisher/evidence/journal.ts'
import { compareBuild, checkAttestIntent } from '../../../../lib/publisher/evidence/attest.ts'
import { checkBrakeTime, parseReason } from '../../../../lib/publisher/evidence/brake.ts'
import {
  highestSeq,
  signAttest,
  signBeacon,
  signBrake
} from '../../../../lib/publisher/evidence/sign.ts'
import { draftControl, activeBlockers } from '../../../../lib/publisher/drafts/control.ts'
import { requireRelease } from '../../../../lib/publisher/drafts/release.ts'
import type { Evidence } from '../../../../lib/core/records/evidence/types.ts'
import { SimClock } from '../../../../lib/publisher/sim/tick-scheduler.ts'
import { sign } from '../../../../lib/core/trust/keys.ts'
import { verifyEvidence } from '../../../../lib/core/trust/sign.ts'
import { trustStateWith, brake as brakeOf } from '../../../support/core/role-evidence.ts'
import { MemoryDisk } from '../../../support/core/memory-disk.ts'
import {
  foundNetwork,
  idOf,
  idOfStatement,
  keyOf,
  makeArtifact,
  makeControl,
  makeRelease,
  person,
  signControl,
  signRelease,
  testNowMs
} from '../../../support/core/statements.ts'
import { testPolicy } from '../../../support/core/policy.ts'
import { memoryContext, testSigningKey } from '../../../support/cli/publisher-context.ts'
import { codeOf } from '../../../support/error-code.ts'

const at = (nowMs: number) => ({ key: testSigningKey(1), nowMs })
const beaconRole = { beacon: { members: [5] }, build: { members: [6, 7], threshold: 1 } }

function setUp() {
  const network = foundNetwork({ roles: beaconRole })
  const r1 = signRelease(network.id, makeRelease(network.id))
  const r2 = signRelease(network.id, makeRelease(network.id, { seq: 2 }))
  const trustState = trustStateWith(network, r1, r2)
  const [first, second] = [r1, r2].map((statement) =>
    requireRelease(trustState, idOfStatement(statement))
  )
  return { network, trustState, first: first!, second: second! }
}

test('brake reasons are parsed, and invalid reasons and durations are rejected', async (t) => {
  t.alike(parseReason('security: keys leak'), { reason: 'security', note: 'keys leak' })
  t.alike(parseReason('data-loss:x'), { reason: 'data-loss', note: 'x' })
  t.alike(parseReason('it is slow: very'), { reason: 'other', note: 'it is slow: very' })
  for (const text of ['', '  ', 'outage:', 'x'.repeat(97)]) {
    t.is(await codeOf(() => parseReason(text)), 'USAGE')
  }
  for (const forMs of [0, MINUTE - 1, DAY + 1]) {
    t.is(await codeOf(() => checkBrakeTime(forMs)), 'USAGE', `${forMs} ms`)
  }
  for (const forMs of [MINUTE, DAY]) t.is(await codeOf(() => checkBrakeTime(forMs)), null)
})

test('a key has one live brake per release, three per epoch, across restarts (S104)', async (t) => {
  const { trustState, first, second } = setUp()
  const disk = new MemoryDisk()
  const context = memoryContext(disk)
  const request = { reason: 'other', note: 'wait', forMs: HOUR } as const
  const signed = [await signBrake(context, trustState, { release: first, request }, at(testNowMs))]
  t.ok(verifyEvidence(signed[0]!))
  const again = () =>
    signBrake(context, trustState, { release: first, request }, at(testNowMs + MINUTE))
  t.is(await codeOf(again), 'CONTROL_OUT_OF_BOUNDS', 'while the first is live')
  signed.push(
    await signBrake(context, trustState, { release: second, request }, at(testNowMs + MINUTE))
  )
  const restarted = memoryContext(disk.fork())
  const later = at(testNowMs + 2 * HOUR)
  signed.push(await signBrake(restarted, trustState, { release: first, request }, later))
  t.alike(
    signed.map(({ seq }) => seq),
    [1, 2, 3],
    'sequence numbers increase'
  )
  const fourth = at(testNowMs + 9 * HOUR)
  const more = () => signBrake(restarted, trustState, { release: second, request }, fourth)
  t.is(await codeOf(more), 'CONTROL_OUT_OF_BOUNDS', 'a fourth in the epoch')
  t.is((await readEvidenceJournal(restarted, 'p1')).length, 3)
  const other = { key: testSigningKey(2), nowMs: fourth.nowMs }
  t.is((await signBrake(restarted, trustState, { release: second, request }, other)).seq, 1)

  const pool = new Pool(trustState)
  t.is(pool.offer(signed[0]!.wire, testNowMs).answer, 'accepted', 'nodes accept the brake')
  t.is(pool.brakes(hexOf(first.id), testNowMs).live[0]?.note, 'wait')
  t.alike(pool.brakes(hexOf(first.id), testNowMs + HOUR).live, [], 'it expires')
})

test('a brake is journaled before it is signed', async (t) => {
  const { trustState, first } = setUp()
  const disk = new MemoryDisk()
  const context = memoryContext(disk)
  const request = { reason: 'other', note: 'wait', forMs: HOUR } as const
  let journaled = false
  const key = {
    ...testSigningKey(1),
    sign: async (bytes: Uint8Array) => {
      journaled = disk.journal.some((line) => line === 'append /home/keys/p1.acts')
      return sign(bytes, person(1))
    }
  }
  await signBrake(context, trustState, { release: first, request }, { key, nowMs: testNowMs })
  t.ok(journaled)
  await disk.append('/home/keys/p1.acts', new Uint8Array([0x62, 0x72]))
  t.is((await readEvidenceJournal(context, 'p1')).length, 1, 'a truncated last line is ignored')
  await disk.append('/home/keys/p1.acts', new Uint8Array([0x62, 0x0a]))
  t.is(await codeOf(() => readEvidenceJournal(context, 'p1')), 'JOURNAL_DAMAGED')
})

test('a builder attests a matching tree, and a different one only as a dispute', async (t) => {
  const { trustState, first, network } = setUp()
  const context = memoryContext(new MemoryDisk())
  const artifact = makeArtifact()
  const equals = { index: 0, artifact, treeDigest: artifact.treeDigest, isEqual: true }
  const other = { ...equals, treeDigest: idOf(77), isEqual: false }
  checkAttestIntent(equals, { folder: 'x', dispute: false })
  checkAttestIntent(other, { folder: 'x', dispute: true })
  t.is(
    await codeOf(() => checkAttestIntent(other, { folder: 'x', dispute: false })),
    'BUILD_MISMATCH'
  )
  t.is(await codeOf(() => checkAttestIntent(equals, { folder: 'x', dispute: true })), 'USAGE')
  const windows = { folder: '/b', platform: 'win32-x64', localPlatform: 'linux-x64' }
  t.is(await codeOf(() => compareBuild(context, first, windows)), 'USAGE', 'no such artifact')

  const signer = { key: testSigningKey(6), nowMs: testNowMs }
  const yes = await signAttest(context, network.id, { release: first, compared: equals }, signer)
  const no = await signAttest(context, network.id, { release: first, compared: other }, signer)
  t.alike([yes.seq, no.seq], [1, 2], 'sequence numbers increase')
  const pool = new Pool(trustState)
  t.is(pool.offer(yes.wire, testNowMs).answer, 'accepted')
  const hex = hexOf(first.id)
  t.alike(pool.attestations(hex, 0, testNowMs).organisations, ['org-6'])
  const stranger = { key: testSigningKey(9), nowMs: testNowMs }
  const untrusted = await signAttest(
    context,
    network.id,
    { release: first, compared: equals },
    stranger
  )
  t.is(
    pool.offer(untrusted.wire, testNowMs).answer,
    'ignored',
    'a key the trust does not name (S56)'
  )
})

test('a beacon publishes every ten minutes with 10% jitter until stopped', async (t) => {
  const { trustState, network } = setUp()
  const clock = new SimClock(testNowMs)
  const disk = new MemoryDisk()
  const draws = [0, 1, 0.5]
  const context = {
    ...memoryContext(disk, clock),
    random: { next: () => draws.shift() ?? 0.5, fill: <T>(bytes: T) => bytes }
  }
  const signed: { readonly evidence: Evidence; readonly atMs: number }[] = []
  const stop = new AbortController()
  const pool = new Pool(trustState)
  const running = runBeacon(
    context,
    {
      trustState: () => trustState,
      storedEvidence: () => pool.kept(),
      publish: async ({ wire }) => pool.offer(wire, clock.wallMs()),
      onPublished: (evidence) => signed.push({ evidence, atMs: clock.wallMs() })
    },
    { key: testSigningKey(5), everyMs: 10 * MINUTE, signal: stop.signal }
  )
  await advanceTo(clock, testNowMs + 35 * MINUTE)
  stop.abort('SIGINT')
  await running
  t.alike(
    signed.map(({ atMs }) => (atMs - testNowMs) / MINUTE),
    [0, 9, 20, 30]
  )
  t.alike(
    signed.map(({ evidence }) => evidence.seq),
    [1, 2, 3, 4]
  )
  t.is(pool.freshness(clock.wallMs()).state, 'fresh')
  t.is(
    toText((await disk.read('/home/keys/p5.beacon'))!)
      .trim()
      .split(' ')[1],
    '4'
  )
  const last = signed.at(-1)!.evidence
  t.ok(last.body.tag === 'beacon' && equal(last.body.beacon.trustId, network.id))
  t.is(last.ttlS, DAY / 1_000)
})

test('beacon numbers are persisted before signing and exceed those peers hold (S38)', async (t) => {
  const { trustState } = setUp()
  const disk = new MemoryDisk()
  const context = memoryContext(disk)
  const signer = { key: testSigningKey(5), nowMs: testNowMs }
  const first = await signBeacon(context, trustState, 0, signer)
  const restarted = memoryContext(disk.fork())
  t.is((await signBeacon(restarted, trustState, 0, signer)).seq, first.seq + 1)
  const moved = memoryContext(new MemoryDisk())
  const peerSeq = highestSeq([first], signer.key.key)
  t.is((await signBeacon(moved, trustState, peerSeq + 40, signer)).seq, 42, 'on a new machine')
  t.is(highestSeq([first], keyOf(1)), 0, 'other keys are ignored')
  disk.beforeWrite = () => {
    throw new Error('the plug is pulled')
  }
  let didSign = false
  const key = { ...signer.key, sign: async () => ((didSign = true), alloc(64)) }
  await t.exception(async () => await signBeacon(context, trustState, 0, { ...signer, key }))
  t.absent(didSign, 'nothing is signed if the write fails')
})

test('a beacon stops if the latest trust does not list its key (S48)', async (t) => {
  const { trustState } = setUp()
  t.is(await codeOf(() => requireBeaconRole(trustState, testSigningKey(5))), null)
  t.is(await codeOf(() => requireBeaconRole(trustState, testSigningKey(1))), 'BAD_KEY')
  const without = trustStateWith(foundNetwork())
  const stop = new AbortController()
  const ports = {
    trustState: () => without,
    storedEvidence: () => [],
    publish: identity,
    onPublished: identity
  }
  const options = { key: testSigningKey(5), everyMs: MINUTE, signal: stop.signal }
  t.is(await codeOf(() => runBeacon(memoryContext(new MemoryDisk()), ports, options)), 'BAD_KEY')
})

test('a resume lifts both quorum pauses and single-key brakes', async (t) => {
  const { network, trustState, first } = setUp()
  const pause = signControl(network.id, makeControl(network.id, first.id, { reason: 'looking' }))
  const paused = trustStateWith(
    network,
    ...[...trustState.held.values()].map(({ parsed }) => parsed.known.statement).filter(isNotFirst),
    pause
  )
  const pool = new Pool(paused)
  const brake = brakeOf({ network: network.id, release: first.id, by: 2, atMs: testNowMs })
  t.is(pool.offer(brake.wire, testNowMs).answer, 'accepted')
  const brakes = pool.brakes(hexOf(first.id), testNowMs).live
  const known = activeBlockers(paused, first.id, { brakes, disputes: [] })
  t.alike(
    known.map(({ what, by, reason }) => ({ what, by, reason })),
    [
      { what: 'pause', by: ['p1', 'p2'], reason: 'looking' },
      { what: 'brake', by: ['p2'], reason: 'outage: stop' }
    ]
  )
  const options = {
    action: 'resume',
    reason: '',
    floor: { tag: 'none' },
    stage: 0,
    inForce: known,
    exclude: [],
    nowMs: testNowMs
  } as const
  const lifts = known.map(({ id }) => id)
  const draft = draftControl(paused, first, { ...options, lifts })
  t.ok(draft.body.tag === 'control' && draft.body.control.resume === 1)
  const liftUnknown = () => draftControl(paused, first, { ...options, lifts: [idOf(5)] })
  t.is(await codeOf(liftUnknown), 'USAGE', 'an unknown id cannot be lifted')
  const done = signControl(
    network.id,
    makeControl(network.id, first.id, {
      action: 'resume',
      resume: 1,
      lifts
    })
  )
  const resumed = trustStateWith(
    network,
    ...[...paused.held.values()].map(({ parsed }) => parsed.known.statement).filter(isNotFirst),
    done
  )
  pool.setContext({ trustState: resumed })
  t.alike(pool.brakes(hexOf(first.id), testNowMs).live, [], 'the brake ends with the resume')
  t.alike(activeBlockers(resumed, first.id, { brakes: [], disputes: [] }), [])
  const next = draftControl(resumed, first, { ...options, inForce: [], lifts: [] })
  t.ok(next.body.tag === 'control' && next.body.control.resume === 2, 'the number increases (S65)')
})

test('a widen stays within the signed plan (S66)', async (t) => {
  const network = foundNetwork()
  const policy = testPolicy()
  const stage = policy.plan.stages[0]!
  const stages = [100_000, 300_000, 1_000_000].map((sharePpm) => ({ ...stage, sharePpm }))
  const staged = { ...policy, plan: { ...policy.plan, small: false, members: 0, stages } }
  const small = { ...policy, plan: { ...policy.plan, small: true, members: 9, stages: [stage] } }
  const drafted = (plan: typeof policy, to: number) => {
    const statement = signRelease(network.id, makeRelease(network.id, { policy: plan }))
    const trustState = trustStateWith(network, statement)
    return draftControl(trustState, requireRelease(trustState, idOfStatement(statement)), {
      action: 'widen',
      reason: '',
      floor: { tag: 'none' },
      stage: to,
      lifts: [],
      inForce: [],
      exclude: [],
      nowMs: testNowMs
    })
  }
  for (const to of [2, 3]) {
    const { body } = drafted(staged, to)
    t.ok(body.tag === 'control' && body.control.stage === to && body.control.resume === 0)
  }
  for (const to of [1, 4, 64]) {
    t.is(await codeOf(() => drafted(staged, to)), 'CONTROL_OUT_OF_BOUNDS', `stage ${to}`)
  }
  t.is(
    await codeOf(() => drafted(small, 2)),
    'CONTROL_OUT_OF_BOUNDS',
    'a small plan has no second stage'
  )
  t.is(await codeOf(() => drafted(staged, 0)), 'USAGE', 'stages need a target')
  const { body } = drafted(small, 0)
  t.ok(body.tag === 'control' && body.control.stage === 1, 'a small plan needs none')
})

const settle = () => new Promise<void>((resolve) => setImmediate(resolve))

/** Advances the clock to `untilMs`, running timers and promises. */
async function advanceTo(clock: SimClock, untilMs: number): Promise<void> {
  await settle()
  while (clock.step(untilMs)) await settle()
}

function hexOf(id: Uint8Array): string {
  return Buffer.from(id).toString('hex')
}

function isNotFirst({ network }: { readonly network: Uint8Array }): boolean {
  return network.some((byte) => byte !== 0)
}

async function identity<T>(value: T): Promise<T> {
  return value
}
