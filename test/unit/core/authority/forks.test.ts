import test from 'brittle'
import { equal, toHex } from '../../../../lib/core/base/bytes.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import type { Trust } from '../../../../lib/core/records/authority/trust.ts'
import { bareNode, nodeOf, verdictText, type TestNode } from '../../../support/core/authority.ts'
import {
  foundNetwork,
  headUnder,
  idOf,
  idOfStatement,
  makeRelease,
  makeTrust,
  signRelease,
  signTrust
} from '../../../support/core/statements.ts'

// Trust forks: two valid successors of one trust (S17). The root threshold is two of three.
const network = foundNetwork()

function trustOf(version: number, signers: readonly number[], feed = 9): Trust {
  const roles = { root: { members: signers, threshold: 2 } }
  return makeTrust({ version, feeds: [idOf(feed)], roles })
}

function sign(trust: Trust, signers: readonly number[]): Statement {
  return signTrust(network.id, trust, signers)
}

// The branches have only root signer 2 in common.
const left = sign(trustOf(2, [1, 2, 11]), [1, 2, 11])
const right = sign(trustOf(2, [2, 3, 12], 8), [2, 3, 12])
const healing = sign(trustOf(4, [2, 11, 12]), [1, 2, 3, 11, 12])
const leftOnly = sign(trustOf(3, [1, 2, 11]), [1, 11])

function under(statement: Statement, seq: number): Statement {
  const head = headUnder(2, idOfStatement(statement))
  return signRelease(network.id, makeRelease(network.id, { head, seq }), [1, 2])
}

function versionOf({ authority }: TestNode): number {
  return authority.trustState.trust?.body.version ?? 0
}

function alarms({ events }: TestNode): number {
  return events.filter(
    ({ event, facts }) => event === 'authority.alarm' && facts['code'] === 'TRUST_FORK'
  ).length
}

function offers(node: TestNode, ...statements: readonly Statement[]): boolean {
  const listed = new Set(node.authority.list().map(({ id }) => toHex(id)))
  return statements.every(
    (statement) =>
      listed.has(toHex(idOfStatement(statement))) &&
      node.authority.read(idOfStatement(statement)) !== null
  )
}

test('S17 a fork raises one alarm, and both branches are stored and advertised', async (t) => {
  const node = await nodeOf(network)
  await node.take(left)
  t.is(verdictText(await node.take(right)), 'kept TRUST_FORK')
  t.is(alarms(node), 1)
  await node.take(right, left)
  t.is(alarms(node), 1, 'raised once')
  t.is(node.authority.trustState.fork.length, 2)
  t.ok(
    equal(node.authority.trustState.trust!.id, idOfStatement(left)),
    'the adopted trust is retained'
  )
  t.ok(offers(node, left, right))
  const restarted = await node.restart()
  t.is(restarted.authority.trustState.fork.length, 2)
  t.ok(equal(restarted.authority.trustState.trust!.id, idOfStatement(left)))
  t.ok(offers(restarted, left, right))
  const peer = await nodeOf(network)
  const wanted = peer.authority.wants(restarted.authority.list())
  for (const id of wanted) await peer.authority.intake(restarted.authority.read(id)!, 'peer')
  t.is(peer.authority.trustState.fork.length, 2, 'a peer learns of both')
})

test('S17 a new node does not advance past a fork', async (t) => {
  const node = await bareNode(network)
  await node.take(left, right, network.first)
  await node.take(left, right)
  t.is(versionOf(node) <= 2, true)
  t.is(node.authority.trustState.fork.length, 2)
})

test('S17 a fork is detected even after later releases and a restart', async (t) => {
  let node = await nodeOf(network)
  await node.take(left)
  const head = headUnder(2, idOfStatement(left))
  const release = signRelease(network.id, makeRelease(network.id, { head }), [1, 2])
  t.is(verdictText(await node.take(release)), 'admitted')
  node = await node.restart()
  t.is(verdictText(await node.take(right)), 'kept TRUST_FORK')
  t.is(alarms(node), 1)
  t.is(node.authority.trustState.fork.length, 2)
  t.is(node.authority.trustState.releases.length, 1, 'admitted releases are kept')
})

test('S17 a later trust signed by both branches resolves the fork, with or without a restart', async (t) => {
  const orders = [
    [left, right, healing],
    [right, left, healing],
    [left, healing, right],
    [healing, right, left],
    [right, healing]
  ]
  for (const order of orders) {
    const node = await nodeOf(network)
    await node.take(...order)
    t.is(versionOf(node), 4)
    t.is(node.authority.trustState.fork.length, 0)
    const restarted = await node.restart()
    t.is(versionOf(restarted), 4)
    t.is(restarted.authority.trustState.fork.length, 0)
  }
  const forked = await nodeOf(network)
  await forked.take(left, right)
  const restarted = await forked.restart()
  t.is(verdictText(await restarted.take(healing)), 'admitted', 'resolved after a restart')
  t.is(restarted.authority.trustState.fork.length, 0)
})

test('S17 a trust signed by one branch does not resolve the fork for the other', async (t) => {
  const onRight = await nodeOf(network)
  await onRight.take(right, left, leftOnly)
  t.ok(equal(onRight.authority.trustState.trust!.id, idOfStatement(right)))
  t.ok(onRight.authority.trustState.fork.length > 0, 'still forked')
  t.is(verdictText(await onRight.take(healing)), 'admitted')
  t.is(onRight.authority.trustState.fork.length, 0)
})

test('S17 releases from both branches are valid after the fork is resolved', async (t) => {
  const results = new Set<string>()
  for (const order of [
    [left, right],
    [right, left]
  ]) {
    const node = await nodeOf(network)
    await node.take(...order, under(left, 1), under(right, 2), healing)
    await node.take(under(left, 1), under(right, 2))
    results.add(node.authority.trustState.releases.map(({ body }) => body.seq).join(' '))
  }
  t.alike([...results], ['2 1'], 'regardless of the branch a node was on')
})

test('S93 a checkpoint permanently decides a fork at its version', async (t) => {
  const node = await bareNode(network, {
    checkpoint: { version: 2, id: idOfStatement(right) }
  })
  await node.take(network.first, left)
  t.is(node.authority.trustState.trust, null, 'no trust below the checkpoint')
  await node.take(right)
  t.ok(equal(node.authority.trustState.trust!.id, idOfStatement(right)))
  t.is(verdictText(await node.take(left)), 'refused BELOW_CHECKPOINT')
  t.is(node.authority.trustState.fork.length, 0)
  t.is(verdictText(await node.take(leftOnly)), 'refused THRESHOLD_NOT_MET')
  t.is(versionOf(node), 2)
  const restarted = await node.restart()
  t.ok(equal(restarted.authority.trustState.trust!.id, idOfStatement(right)))
})
