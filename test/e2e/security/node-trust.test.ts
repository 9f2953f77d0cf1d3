// Long trust chains, numeric limits and downgrade protection, tested on statement intake and on a
// node with fake I/O.
import test, { type TestContext } from 'brittle'
import { isPeerFault } from '../../../lib/core/authority/peer-fault.ts'
import { concat, type Bytes } from '../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { encodeBody } from '../../../lib/core/records/authority/statement-body.ts'
import type { Release } from '../../../lib/core/records/authority/release.ts'
import { encodeCanonical, type Statement } from '../../../lib/core/records/authority/statement.ts'
import { encodeTrust } from '../../../lib/core/records/authority/trust.ts'
import type { AuthId } from '../../../lib/core/records/frames/authority.ts'
import { readPolicyFile } from '../../../lib/core/rollout/plan/read-policy-file.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import type { NodeHarness } from '../../support/daemon/node-harness.ts'
import { openNode } from '../../support/daemon/node-harness.ts'
import { nodeOf, verdictText } from '../../support/core/authority.ts'
import {
  entryOf,
  foundNetwork,
  headUnder,
  idOfStatement,
  makeControl,
  makeEra,
  makeRelease,
  makeTrust,
  signControl,
  signed,
  signRelease,
  signTrust,
  testNowMs,
  unsigned,
  wire
} from '../../support/core/statements.ts'
import { codeOf } from '../../support/error-code.ts'

const network = foundNetwork()

/** Builds a chain that replaces one root key per version, so no version can be skipped. */
function chainTo(last: number): readonly Statement[] {
  return Array.from({ length: last - 1 }, (_, i) => {
    const version = i + 2
    const roles = { root: { members: [version, version + 1, version + 2], threshold: 2 } }
    return signTrust(network.id, makeTrust({ version, roles }), [version, version + 1])
  })
}

test('S20 follows a chain of 1,025 trusts across a restart', async (t) => {
  const chain = chainTo(1_025)
  const node = await nodeOf(network)
  await node.take(...chain.slice(0, 512))
  t.is(node.authority.trustState.trust?.body.version, 513)
  const again = await node.restart()
  t.is(again.authority.trustState.trust?.body.version, 513, 'progress is persisted')
  t.is(
    verdictText(await again.take(chain.at(-1)!)),
    'refused TRUST_GAP',
    'the remaining versions are not skipped'
  )
  await again.take(...chain.slice(512, -1))
  t.is(again.authority.trustState.trust?.body.version, 1_025, 'the last one was waiting for it')

  const skipping = await nodeOf(network)
  const last = makeTrust({ version: 1_025, roles: { root: { members: [1, 2, 3], threshold: 2 } } })
  t.is(verdictText(await skipping.take(signTrust(network.id, last, [1, 3]))), 'admitted', 'no walk')
})

test('S20 follows a chain that is requested newest first', async (t) => {
  const chain = chainTo(200)
  const all = new Map(chain.map((trust) => [toZ32(idOfStatement(trust)), trust]))
  const ids: readonly AuthId[] = chain.map((trust, i) => {
    return { type: 1, id: idOfStatement(trust), a: i + 2, b: 0, sigs: trust.entries.length }
  })
  let node = await nodeOf(network)
  const versions: number[] = []
  // The peer lists what it has; the node asks for the most urgent 64, frame after frame.
  for (let frame = 0; frame < 100; frame++) {
    const asked = node.authority.wants(ids).slice(0, 64)
    if (asked.length === 0) break
    t.alike(asked[0], newestOf(ids, asked), 'newest first')
    for (const id of asked) await node.take(all.get(toZ32(id))!)
    versions.push(node.authority.trustState.trust!.body.version)
    if (frame === 4) node = await node.restart()
  }
  t.comment(`trust after each frame: ${versions.join(' ')}`)
  t.is(versions.at(-1), 200)
  t.alike(
    versions,
    versions.toSorted((a, b) => a - b),
    'the version never decreases, even across a restart'
  )
})

function newestOf(ids: readonly AuthId[], asked: readonly Bytes[]): Bytes | undefined {
  const names = new Set(asked.map(toZ32))
  return ids.findLast(({ id }) => names.has(toZ32(id)))?.id
}

test('S24 trust versions and dates are limited to 53 bits', async (t) => {
  const node = await nodeOf(network)
  const huge = Uint8Array.of(0xff, 0, 0, 0, 0, 0, 0, 0x20, 0)
  const trust = encodeTrust(makeTrust({ version: 0xfffffff }))
  const era = encodeBody({
    tag: 'era',
    era: makeEra(network.id, { action: 'date', at: 0xfffffff })
  }).bytes
  for (const [type, body] of [
    [1, trust],
    [4, era]
  ] as const) {
    const at = Buffer.from(body).indexOf(Buffer.from([0xfe, 0xff, 0xff, 0xff, 0x0f]))
    t.ok(at > 0)
    const oversized = concat([body.subarray(0, at), huge, body.subarray(at + 5)])
    const canonical = encodeCanonical(network.id, type, oversized)
    const bare = { network: network.id, type, body: oversized, canonical, entries: [] }
    const bytes = wire(signed(bare, [1, 2]))
    t.is(verdictText(await node.authority.intake(bytes, 'test')), 'refused NOT_CANONICAL')
  }
})

test('S25 sending the first trust of another network is a peer fault', async (t) => {
  const node = await nodeOf(network)
  const foreign = await node.take(foundNetwork({ name: 'elsewhere' }).first)
  t.is(verdictText(foreign), 'refused BOOTSTRAP_MISMATCH')
  t.ok(isPeerFault(foreign), 'it counts as a reject')
  const early = await node.take(signRelease(network.id, makeRelease(network.id), [1]))
  t.absent(isPeerFault(early), 'a draft is not a peer fault')
})

test('S36 signatures are merged and deduplicated across restarts', async (t) => {
  const three = foundNetwork({ roles: { release: { members: [1, 2, 3], threshold: 3 } } })
  const bare = unsigned(three.id, { tag: 'release', release: makeRelease(three.id) })
  let node = await nodeOf(three)
  const outcomes: string[] = []
  for (const n of [3, 1, 1, 2]) {
    node = await node.restart()
    const verdict = await node.take({ ...bare, entries: [entryOf(bare, n)] })
    outcomes.push(verdict.tag === 'pending' ? `${verdict.have}/${verdict.need}` : verdict.tag)
  }
  t.alike(outcomes, ['1/3', '2/3', '2/3', 'admitted'])
  node = await node.restart()
  t.is(node.authority.trustState.releases.length, 1)
  t.absent(
    node.events.some(({ event }) => event === 'authority.admitted'),
    'a restart does not repeat the event'
  )
})

const open = foundNetwork({ membership: 'open' })
const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })

function release(seq: number, fields: Partial<Release> = {}, signers = [1, 2]): Statement {
  const body = makeRelease(open.id, { seq, label: `${seq}.0.0`, policy, ...fields })
  return signRelease(open.id, body, signers)
}

const nameOf = (statement: Statement): string => toZ32(idOfStatement(statement))

async function startNode(
  t: TestContext,
  ...statements: readonly Statement[]
): Promise<NodeHarness> {
  const opened = await openNode(t, open)
  await opened.deliver(open.first, ...statements)
  await opened.node.attach()
  await opened.run(20 * MINUTE)
  return opened
}

const oldest = release(1)
const middle = release(3)
const newest = release(5)

test('S41 never installs a release older than the installed one', async (t) => {
  const ctx = await startNode(t, middle)
  await ctx.deliver(newest)
  await ctx.run(HOUR)
  t.is(ctx.node.runs(), nameOf(newest))
  const { fetched } = ctx.store
  await ctx.deliver(oldest, middle, oldest)
  await ctx.run(HOUR)
  t.is(ctx.node.runs(), nameOf(newest), 'offered late and replayed')
  t.is(ctx.store.fetched, fetched, 'nor fetched')
  t.is(await codeOf(ctx.node.apply(nameOf(oldest))), 'ROLLBACK_REFUSED', 'asked for')
  t.is(
    await codeOf(ctx.node.apply(nameOf(middle))),
    'ROLLBACK_REFUSED',
    'the release previously ran on this node'
  )
  const { conditions } = await ctx.node.why(nameOf(oldest))
  t.is(conditions.find(({ id }) => id === 'order')?.ok, false)
})

function control(of: Statement, fields: Parameters<typeof makeControl>[2]): Statement {
  return signControl(open.id, makeControl(open.id, idOfStatement(of), fields))
}

test('S41 aborting the installed release allows a rollback down to its floor', async (t) => {
  const ctx = await startNode(t, middle)
  await ctx.deliver(newest)
  await ctx.run(HOUR)
  t.is(ctx.node.runs(), nameOf(newest))
  await ctx.deliver(control(newest, { action: 'abort' }))
  await ctx.run(HOUR)
  t.is(ctx.node.runs(), nameOf(middle))
  t.is(
    await codeOf(ctx.node.apply(nameOf(newest))),
    'QUARANTINED',
    'the node does not upgrade again'
  )

  const floored = await startNode(t, oldest)
  await floored.deliver(middle)
  await floored.run(HOUR)
  t.is(floored.node.runs(), nameOf(middle))
  await floored.deliver(newest, control(middle, { action: 'abort', floor: { tag: 'self' } }))
  await floored.run(SECOND)
  t.unlike(floored.node.runs(), nameOf(oldest), 'no rollback below the floor')
})

test('S91 a release that lost its quorum keeps running but is not installed', async (t) => {
  const roles = { release: { members: [2, 11, 12], threshold: 2 } }
  const second = signTrust(open.id, makeTrust({ version: 2, membership: 'open', roles }), [1, 2])
  const ctx = await startNode(t, oldest)
  await ctx.deliver(second)
  await ctx.run(HOUR)
  t.is(ctx.authority.trustState.releases.length, 0)
  t.is(ctx.node.runs(), nameOf(oldest), 'the release keeps running')
  const fresh = await startNode(t, oldest, second)
  await fresh.run(HOUR)
  t.is(fresh.node.runs(), null, 'no fresh install')
  const { conditions } = await fresh.node.why(nameOf(oldest))
  const condition = conditions.find(({ id }) => id === 'signatures')
  t.alike([condition?.ok, condition?.have, condition?.need], [false, 1, 2], condition?.text)
  await fresh.deliver(signed({ ...oldest, entries: [] }, [11]))
  await fresh.run(HOUR)
  t.is(fresh.node.runs(), nameOf(oldest), 'a new signer signs the same statement')
})

/** Requests a rollback, as a fleet verdict or an abort would. */
async function rollBack(ctx: NodeHarness, running: Statement): Promise<void> {
  const atMs = ctx.clock.wallMs()
  ctx.deployer.tell({ tag: 'fleet-rollback', release: nameOf(running), atMs, why: 'aborted' })
  await ctx.run(HOUR)
}

const alarmsOf = (ctx: NodeHarness): readonly unknown[] =>
  ctx.logged.map(({ facts }) => facts['code'])

/** The slot that serves now. */
const slotOf = (ctx: NodeHarness): 'a' | 'b' => ctx.deployer.routed ?? 'a'

test('S97 a rollback does not require a quorum for the previous release', async (t) => {
  const ctx = await startNode(t, release(1, {}, [1, 3]))
  const before = ctx.node.runs()
  const next = release(2, {}, [2, 3])
  await ctx.deliver(next)
  // Stop during the trial.
  for (let i = 0; i < 60 && ctx.deployer.state.op?.state !== 'trial'; i++) await ctx.run(MINUTE)
  t.is(ctx.deployer.state.op?.state, 'trial')
  const roles = { release: { members: [2, 3, 11], threshold: 2 } }
  const second = signTrust(open.id, makeTrust({ version: 2, membership: 'open', roles }), [1, 2])
  await ctx.deliver(second)
  t.alike(
    ctx.authority.trustState.releases.map(({ body }) => body.seq),
    [2],
    'the previous release is no longer permitted'
  )
  ctx.deployer.tell({ tag: 'unhealthy', slot: slotOf(ctx) })
  await ctx.run(MINUTE)
  t.is(ctx.node.runs(), before)
  t.is(ctx.deployer.state.quarantine.find(({ release: id }) => id === nameOf(next))?.why, 'own')
})

test('S97 only a local failure allows a rollback below the floor', async (t) => {
  const ctx = await startNode(t, oldest)
  const fix = release(2, { floor: { tag: 'self' } })
  await ctx.deliver(fix)
  await ctx.run(HOUR)
  t.is(ctx.node.runs(), nameOf(fix))
  await ctx.deliver(control(fix, { action: 'abort' }))
  await ctx.run(HOUR)
  t.is(ctx.node.runs(), nameOf(fix), 'an abort does not override the floor')
  t.ok(alarmsOf(ctx).includes('NOTHING_PERMITTED'), 'an alarm is raised')
  await rollBack(ctx, fix)
  t.is(ctx.node.runs(), nameOf(fix), 'an explicit rollback is refused too')
  t.ok(alarmsOf(ctx).includes('NOTHING_PERMITTED'))

  const crashing = await startNode(t, oldest)
  crashing.deployer.broken.add(nameOf(fix))
  await crashing.deliver(fix)
  await crashing.run(HOUR)
  t.is(crashing.node.runs(), nameOf(oldest), 'a local crash loop overrides the floor')
})

test('S97 an aborted release with no predecessor keeps running', async (t) => {
  const ctx = await startNode(t, oldest)
  await ctx.deliver(control(oldest, { action: 'abort' }))
  await ctx.run(HOUR)
  t.ok(alarmsOf(ctx).includes('NOTHING_PERMITTED'), 'an alarm is raised')
  await rollBack(ctx, oldest)
  t.is(ctx.node.runs(), nameOf(oldest))
  t.ok(alarmsOf(ctx).includes('NOTHING_PERMITTED'))
  t.is(ctx.deployer.routed, slotOf(ctx), 'its port is open')
})

test('S23 S96 a release under a trust that raised the epoch needs no reset anywhere', async (t) => {
  const ctx = await startNode(t, release(2 ** 32 - 1))
  t.ok(ctx.node.runs()?.length === 52, 'the release with the maximum sequence number runs')
  const second = signTrust(open.id, makeTrust({ version: 2, epoch: 2, membership: 'open' }), [1, 2])
  const head: Release['head'] = headUnder(2, idOfStatement(second), testNowMs)
  const next = release(5, { head, epoch: 2 })
  await ctx.deliver(second, next)
  await ctx.run(HOUR)
  t.is(ctx.node.runs(), nameOf(next), 'an existing node upgrades')
  const late = await startNode(t, release(2 ** 32 - 1), second, next)
  t.is(late.node.runs(), nameOf(next), 'a new node skips the old epoch')
})
