import test from 'brittle'
import { assert, property, shuffledSubarray } from 'fast-check'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import { authorityDigest, liveIds } from '../../../../lib/core/trust/queries/state-digest.ts'
import { bareNode, type TestNode } from '../../../support/core/authority.ts'
import {
  foundNetwork,
  headUnder,
  idOfStatement,
  makeControl,
  makeEra,
  makeRelease,
  makeRevoke,
  makeTrust,
  nodePair,
  signControl,
  signEra,
  signRelease,
  signRevoke,
  signTrust
} from '../../../support/core/statements.ts'

// Rotations, releases, controls, eras and a revocation, delivered one signature at a time in any
// order.
const network = foundNetwork()
const id = network.id

function trustOf(
  version: number,
  members: readonly number[],
  signers: readonly number[]
): Statement {
  const role = { members, threshold: 2 }
  return signTrust(id, makeTrust({ version, roles: { root: role, release: role } }), signers)
}

const second = trustOf(2, [2, 3, 11], [2, 3])
const third = trustOf(3, [3, 11, 12], [3, 11])
const under = headUnder(3, idOfStatement(third))
const old = signRelease(id, makeRelease(id), [1, 2, 3, 11])
const next = signRelease(id, makeRelease(id, { seq: 2, head: under }), [3, 12])
const twin = signRelease(id, makeRelease(id, { seq: 2, head: under, notes: 'twin' }), [11, 12])
const beta = signRelease(id, makeRelease(id, { channel: 'beta', seq: 7, head: under }), [11, 12])
const abort = signControl(id, makeControl(id, idOfStatement(old), { action: 'abort' }), [1, 3])
const pause = signControl(id, makeControl(id, idOfStatement(next), { head: under }), [3, 11])
const resume = signControl(
  id,
  makeControl(id, idOfStatement(next), {
    head: under,
    action: 'resume',
    resume: 1,
    lifts: [idOfStatement(pause)]
  }),
  [11, 12]
)
const widen = signControl(
  id,
  makeControl(id, idOfStatement(next), { head: under, action: 'widen', resume: 1, stage: 2 }),
  [3, 12]
)
const era = signEra(id, makeEra(id, { head: under }), [3, 11])
const dated = signEra(id, makeEra(id, { head: under, seq: 2, action: 'cancel' }), [3, 11])
const revoke = signRevoke(id, makeRevoke(id, nodePair(5).key), [4])

const everything = [second, third, old, next, twin, beta, abort, pause, resume, widen, era, dated]
const deliveries: readonly Statement[] = [
  network.first,
  revoke,
  ...everything.flatMap((item) => item.entries.map((entry) => ({ ...item, entries: [entry] })))
]
const routineEvents = [
  'authority.admitted',
  'authority.pending',
  'authority.refused',
  'authority.lapsed'
]

test('any delivery order yields the same trust state', async (t) => {
  const reference = await filled(deliveries)
  const { trustState } = reference.authority
  t.is(trustState.trust?.body.version, 3)
  t.is(trustState.releases.length, 4)
  t.is(liveIds(trustState).length, 5, 'abort, resume, widen, the newer era, revoke')
  const digest = toHex(authorityDigest(trustState))
  const list = listing(reference)
  let runs = 0
  await assert(
    property(shuffledSubarray([...deliveries.keys()], fullLength), async (places) => {
      const order = places.map((place) => deliveries[place]!)
      // Some arrive twice, as from two peers, and the node restarts half-way.
      const half = order.length >> 1
      const first = await filled(order.slice(0, half))
      const node = await first.restart()
      await node.take(...order.slice(half), ...order)
      runs++
      return toHex(authorityDigest(node.authority.trustState)) === digest && same(node, list)
    }),
    { numRuns: 60 }
  )
  t.is(runs, 60)
})

test('the trust state survives a restart', async (t) => {
  const node = await filled(deliveries)
  const restarted = await node.restart()
  t.alike(listing(restarted), listing(node))
  t.alike(
    authorityDigest(restarted.authority.trustState),
    authorityDigest(node.authority.trustState)
  )
  t.alike(restarted.disk.files(), node.disk.files(), 'no unnecessary rewrites')
  t.is(restarted.events.filter(({ event }) => !routineEvents.includes(event)).length, 0)
})

const fullLength = { minLength: deliveries.length, maxLength: deliveries.length }

async function filled(order: readonly Statement[]): Promise<TestNode> {
  const node = await bareNode(network)
  await node.take(...order)
  return node
}

function listing({ authority }: TestNode): readonly string[] {
  return authority.list().map(({ id: one, a, b, sigs }) => `${toHex(one)} ${a} ${b} ${sigs}`)
}

function same(node: TestNode, list: readonly string[]): boolean {
  const own = listing(node).map((line) => line.split(' ').slice(0, 3).join(' '))
  return own.join('\n') === list.map((line) => line.split(' ').slice(0, 3).join(' ')).join('\n')
}
