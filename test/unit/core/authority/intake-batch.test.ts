/** Batching of concurrently submitted statements. */
import test from 'brittle'
import { isOtaError, OtaError } from '../../../../lib/core/base/errors.ts'
import { pendingPerKeyMax } from '../../../../lib/core/base/limits.ts'
import { bareNode, nodeOf, verdictText } from '../../../support/core/authority.ts'
import {
  foundNetwork,
  headUnder,
  idOf,
  idOfStatement,
  makeControl,
  makeRelease,
  makeTrust,
  signControl,
  signRelease,
  signTrust,
  wire
} from '../../../support/core/statements.ts'

// Releases need two of signers 1 to 3.
const network = foundNetwork()
const second = signTrust(network.id, makeTrust({ version: 2 }), [1, 2])
const head = headUnder(2, idOfStatement(second))
const releases = [1, 2, 3].map((seq) =>
  signRelease(network.id, makeRelease(network.id, { head, seq }), [1, 2])
)

test('concurrent statements are evaluated in order as one batch', async (t) => {
  const node = await bareNode(network)
  let notifications = 0
  node.authority.onChange(() => notifications++)
  const all = [releases[2]!, network.first, releases[0]!, second, releases[1]!]
  const verdicts = await Promise.all(all.map((item) => node.authority.intake(wire(item), 'feed')))
  t.alike(verdicts.map(verdictText), [
    'refused TRUST_GAP',
    'admitted',
    'pending TRUST_GAP',
    'admitted',
    'admitted'
  ])
  t.is(notifications, 1, 'listeners are notified once')
  t.is(node.authority.trustState.releases.length, 3, 'early releases were deferred')
  const admitted = node.events.filter(({ event }) => event === 'authority.admitted')
  t.is(admitted.length, 5, 'one event for each')
  t.ok(admitted.every(({ facts }) => facts['from'] === 'feed'))
})

test('a disk error fails the whole batch', async (t) => {
  const node = await nodeOf(network)
  const before = node.authority.trustState
  const all = [second, ...releases]
  let writes = 0
  node.disk.beforeWrite = () => {
    if (++writes === 3) throw new OtaError('NO_SPACE', 'the disk is full')
  }
  const tries = await Promise.allSettled(
    all.map((item) => node.authority.intake(wire(item), 'test'))
  )
  t.ok(tries.every((item) => item.status === 'rejected' && isOtaError(item.reason, 'NO_SPACE')))
  t.is(node.authority.trustState, before)
  const ids = all.map((item, index) => ({
    type: index === 0 ? 1 : 2,
    id: idOfStatement(item),
    a: 2,
    b: 0,
    sigs: 2
  }))
  t.is(node.authority.wants(ids).length, all.length, 'everything is requested again')
  node.disk.beforeWrite = () => {}
  for (const item of all)
    t.is(verdictText(await node.authority.intake(wire(item), 'test')), 'admitted')
})

test('a malformed statement does not affect the rest of its batch', async (t) => {
  const node = await nodeOf(network)
  const verdicts = await Promise.all([
    node.authority.intake(Uint8Array.of(1, 2, 3), 'a'),
    node.authority.intake(wire(second), 'b'),
    node.authority.intake(wire(second), 'c')
  ])
  t.alike(verdicts.map(verdictText), ['refused NOT_CANONICAL', 'admitted', 'known'])
})

test('S99 draft trusts are limited to sixteen per key', async (t) => {
  const node = await nodeOf(network)
  const drafts = Array.from({ length: 60 }, (_, index) =>
    signTrust(network.id, makeTrust({ version: 2 + index, feeds: [idOf(index)] }), [1])
  )
  await Promise.all(drafts.map((item) => node.authority.intake(wire(item), 'test')))
  t.is(node.authority.trustState.held.size, 1 + pendingPerKeyMax)
  await node.take(second)
  t.is(node.authority.trustState.trust?.body.version, 2)
  t.ok(node.authority.trustState.held.size <= 2 + pendingPerKeyMax)
})

test('S99 a flood of early statements evicts only those of its sender', async (t) => {
  const node = await nodeOf(network)
  const roles = { release: { members: [11, 12], threshold: 2 } }
  const next = signTrust(network.id, makeTrust({ version: 2, roles }), [1, 2])
  const early = signRelease(network.id, makeRelease(network.id, { seq: 7 }), [11, 12])
  t.is(verdictText(await node.authority.intake(wire(early), 'honest')), 'refused THRESHOLD_NOT_MET')
  for (let index = 0; index < 200; index++) {
    const junk = signControl(network.id, makeControl(network.id, idOf(index)), [66])
    await node.authority.intake(wire(junk), 'flood')
  }
  await node.take(next)
  t.is(node.authority.trustState.releases.length, 1, 'it waited for its signers')
})
