import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { trustStepsMax } from '../../../../lib/core/base/limits.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import { authIdsMax, authWantMax } from '../../../../lib/core/records/frames/authority.ts'
import { selectIdPage } from '../../../../lib/net/gossip/statement-sync.ts'
import { findStoredRelease } from '../../../../lib/core/trust/state/derive-state.ts'
import { permission } from '../../../../lib/core/trust/queries/release-permission.ts'
import { nodeOf, type TestNode } from '../../../support/core/authority.ts'
import {
  entryOf,
  foundNetwork,
  idOfStatement,
  makeControl,
  makeMembership,
  makeRelease,
  makeRevoke,
  makeTrust,
  signControl,
  signRelease,
  signRevoke,
  signTrust,
  wire
} from '../../../support/core/statements.ts'

/** Twelve seconds on an idle machine. */
const slow = { timeout: 300_000 }

// Nodes sync through `list`, `wants` and `read`, which back AUTH_IDS, AUTH_WANT and AUTH.
const network = foundNetwork()
const { id } = network

/** Syncs one list frame in frame-sized requests. Returns the number of statements requested. */
async function pull(from: TestNode, to: TestNode): Promise<number> {
  const version = to.authority.trustState.trust?.body.version ?? 0
  const list = from.authority.list(version).slice(0, authIdsMax)
  const requested = new Set<string>()
  for (;;) {
    const wanted = to.authority.wants(list).filter((item) => !requested.has(toHex(item)))
    const asked = wanted.slice(0, authWantMax)
    if (asked.length === 0) return requested.size
    await Promise.all(
      asked.map(async (item) => {
        requested.add(toHex(item))
        const bytes = from.authority.read(item)
        if (bytes !== null) await to.authority.intake(bytes, 'peer')
      })
    )
  }
}

function signersOf({ authority }: TestNode, release: Statement): readonly string[] {
  const known = findStoredRelease(authority.trustState, idOfStatement(release))
  return known === null ? [] : permission(authority.trustState, known).signers.toSorted()
}

// Signer 5 joins in the second trust and signs the existing release.
const release = signRelease(id, makeRelease(id), [1, 2])
const improved = { ...release, entries: [...release.entries, entryOf(release, 5)] }
const roles = { release: { members: [2, 5, 6], threshold: 2 } }
const second = signTrust(id, makeTrust({ version: 2, roles }), [1, 2])

test('S91 a signature made before its trust arrives reaches every node', async (t) => {
  const orders = [
    [release, improved, second],
    [improved, second],
    [second, release, improved],
    [second, improved],
    [release, second, improved]
  ]
  for (const order of orders) {
    const source = await nodeOf(network)
    await source.take(...order)
    t.alike(signersOf(source, release), ['p2', 'p5'])
    t.is(source.authority.trustState.releases.length, 1)
    const newcomer = await nodeOf(network)
    await pull(source, newcomer)
    t.alike(signersOf(newcomer, release), ['p2', 'p5'], 'a new node receives it')
    const third = await nodeOf(network)
    await third.take(release)
    t.is(third.authority.trustState.releases.length, 1)
    await third.take(second)
    t.is(third.authority.trustState.releases.length, 0, 'below quorum under the second trust')
    await pull(newcomer, third)
    t.alike(signersOf(third, release), ['p2', 'p5'], 'relayed from node to node')
  }
})

test('S91 an early signature is requested again after a restart', async (t) => {
  const source = await nodeOf(network)
  await source.take(release, second, improved)
  const node = await nodeOf(network)
  await node.take(release, improved)
  const again = await node.restart()
  await pull(source, again)
  t.is(again.authority.trustState.trust?.body.version, 2)
  t.alike(signersOf(again, release), ['p2', 'p5'])
})

test('S91 signatures beyond the quorum are fetched for later rotations', async (t) => {
  const wide = { release: { members: [1, 2, 5], threshold: 2 } }
  const between = signTrust(id, makeTrust({ version: 2, roles: wide }), [1, 2])
  const last = signTrust(id, makeTrust({ version: 3, roles }), [1, 2])
  const source = await nodeOf(network)
  await source.take(release, between, improved)
  const node = await nodeOf(network)
  await node.take(release, between)
  t.is(node.authority.trustState.releases.length, 1, 'nothing is missing')
  t.is(await pull(source, node), 1)
  t.is(await pull(source, node), 0, 'once')
  await node.take(last)
  t.is(node.authority.trustState.releases.length, 1, 'the publisher can be offline')
  t.alike(signersOf(node, release), ['p2', 'p5'])
})

test('a peer that overstates its signatures is asked only once', async (t) => {
  const node = await nodeOf(network)
  await node.take(release)
  const lie = { type: 2, id: idOfStatement(release), a: 1, b: 1, sigs: 3 }
  t.is(node.authority.wants([lie]).length, 1)
  const garbage = { ...release, entries: [...release.entries, entryOf(release, 66)] }
  await node.authority.intake(wire(garbage), 'liar')
  t.is(node.authority.wants([lie]).length, 0)
  t.is(node.authority.trustState.held.get(toHex(lie.id))!.parsed.known.signers.length, 2)
})

test('S20 a node 280 trusts behind catches up in bounded steps', slow, async (t) => {
  const chain = Array.from({ length: 280 }, (_, index) => {
    const version = index + 2
    const root = { members: [version, version + 1, version + 2], threshold: 2 }
    const trust = makeTrust({ version, roles: { root } })
    return signTrust(id, trust, [version, version + 1])
  })
  const source = await nodeOf(network)
  await Promise.all(chain.map((item) => source.authority.intake(wire(item), 'feed')))
  t.is(source.authority.trustState.trust?.body.version, 281)
  let node = await nodeOf(network)
  const versions: number[] = []
  for (let cycle = 0; cycle < 8; cycle++) {
    const before = node.authority.trustState.trust!.body.version
    await pull(source, node)
    const { version } = node.authority.trustState.trust!.body
    t.ok(version - before <= trustStepsMax, `from ${before} to ${version}`)
    versions.push(version)
    node = await node.restart()
    t.is(node.authority.trustState.trust?.body.version, version, 'each step is kept')
    if (version === 281) break
  }
  t.is(versions.at(-1), 281)
  const ids = chain.map((item, index) => {
    return { type: 1, id: idOfStatement(item), a: index + 2, b: 0, sigs: 2 }
  })
  const fresh = await nodeOf(network)
  const wanted = fresh.authority.wants(ids)
  t.is(wanted.length, trustStepsMax, 'at most one cycle is requested')
  t.alike(wanted[0], idOfStatement(chain.at(-1)!), 'newest first, since it may verify directly')
  t.alike(wanted[1], idOfStatement(chain[0]!), 'then ascending, so that each step verifies')
})

test('a flood of revocations does not hide a pause', async (t) => {
  const source = await nodeOf(network)
  const pause = signControl(id, makeControl(id, idOfStatement(release)))
  const { invite } = makeMembership({ network: id, slot: 0, node: 1 })
  const slots = Array.from({ length: 280 }, (_, slot) => [slot])
  const revokes = slots.map((some) =>
    signRevoke(id, makeRevoke(id, invite.invite, { slots: some }))
  )
  await source.take(release, pause, ...revokes)
  const list = source.authority.list(1).map((item) => toHex(item.id))
  t.ok(list.length > authIdsMax, `${list.length} statements`)
  const first = selectIdPage(list, 0)
  t.ok([release, pause].every((item) => first.slice(0, 4).includes(toHex(idOfStatement(item)))))
  const listed = new Set([0, 1, 2].flatMap((turn) => selectIdPage(list, turn)))
  t.is(listed.size, list.length, 'three frames list them all')
})

test('aborts are requested before releases', async (t) => {
  const node = await nodeOf(network)
  const source = await nodeOf(network)
  const abort = signControl(id, makeControl(id, idOfStatement(release), { action: 'abort' }))
  const others = [2, 3, 4, 5].map((seq) => signRelease(id, makeRelease(id, { seq })))
  await source.take(...others, release, abort)
  t.alike(node.authority.wants(source.authority.list())[0], idOfStatement(abort))
})
