/** What the keys of each role cannot sign or read, as SECURITY.md claims. */
import test from 'brittle'
import { fromText } from '../../lib/core/base/bytes.ts'
import {
  rotatedKeysOf,
  withRotatedKeys
} from '../../lib/core/records/authority/trust-extensions.ts'
import { privacyExtension } from '../../lib/core/records/authority/privacy.ts'
import type { RoleName } from '../../lib/core/records/authority/roles.ts'
import type { Statement } from '../../lib/core/records/authority/statement.ts'
import { SeededRandom } from '../../lib/publisher/sim/random.ts'
import { sign } from '../../lib/core/trust/keys.ts'
import { verifyMembership } from '../../lib/core/trust/membership.ts'
import { boxPairOf, type BoxPair } from '../../lib/core/trust/private/box.ts'
import { currentGroup } from '../../lib/core/trust/private/current-group.ts'
import {
  deriveReaderPair,
  openSealed,
  sealToSigners
} from '../../lib/core/trust/private/readers.ts'
import { openRelease } from '../../lib/core/trust/private/release-keys.ts'
import { nodeOf, type TestNode } from '../support/core/authority.ts'
import { privateRelease, rekey } from '../support/core/private-network.ts'
import {
  foundNetwork,
  idOf,
  keyOf,
  makeAnchor,
  makeControl,
  makeMembership,
  makeRelease,
  makeRevoke,
  makeTrust,
  person,
  signControl,
  signed,
  signRelease,
  signRevoke,
  signTrust,
  testNowMs
} from '../support/core/statements.ts'

/** Each role has one key of its own, which is enough for its threshold. */
const keys = { root: 1, release: 2, brake: 3, enrol: 4, beacon: 5, draw: 6, build: 7 }
const names = Object.keys(keys) as RoleName[]
const roles = Object.fromEntries(names.map((name) => [name, { members: [keys[name]] }]))
const spec = { roles, anchors: [makeAnchor(keys.draw)], ext: [privacyExtension([])] }
const network = foundNetwork(spec)

/** Whether `reader` opens a release and a failure report that are encrypted now. */
function reads({ authority: { trustState } }: TestNode, reader: BoxPair): readonly boolean[] {
  const current = currentGroup(trustState)
  if (current.tag === 'stale') throw new Error(current.reason)
  const report = sealToSigners(trustState.trust!.body, fromText('output'), new SeededRandom(1))
  const release = privateRelease(current.record.group, 1)
  return [openRelease(trustState, release, reader) !== null, openSealed(report, reader) !== null]
}

test('each statement is admitted from one role, and not from all others together', async (t) => {
  const { id } = network
  const [record] = rekey((await nodeOf(network)).authority.trustState)
  const cases: readonly (readonly [string, RoleName, (signers: number[]) => Statement])[] = [
    ['trust', 'root', (by) => signTrust(id, makeTrust({ ...spec, version: 2 }), by)],
    ['release', 'release', (by) => signRelease(id, makeRelease(id), by)],
    ['pause', 'release', (by) => signControl(id, makeControl(id, idOf(1)), by)],
    [
      'abort',
      'release',
      (by) => signControl(id, makeControl(id, idOf(1), { action: 'abort' }), by)
    ],
    ['revoke', 'enrol', (by) => signRevoke(id, makeRevoke(id, keyOf(9)), by)],
    ['key record', 'enrol', (by) => signed({ ...record!, entries: [] }, by)]
  ]
  for (const [what, role, statement] of cases) {
    const node = await nodeOf(network)
    const others = [...names.filter((name) => name !== role).map((name) => keys[name]), 9]
    t.not((await node.take(statement(others))).tag, 'admitted', `${what} without ${role}`)
    t.is((await node.take(statement([keys[role]]))).tag, 'admitted', `${what} by ${role}`)
  }
})

test('only an enrol key invites', async (t) => {
  const { trustState } = (await nodeOf(network)).authority
  const invites = (name: RoleName): boolean => {
    const membership = makeMembership({
      network: network.id,
      slot: 0,
      node: 1,
      enroller: keys[name]
    })
    return verifyMembership(trustState, membership, testNowMs).tag === 'member'
  }
  t.alike(names.filter(invites), ['enrol'])
})

test('builders read releases but no failure reports, and other keys neither', async (t) => {
  const node = await nodeOf(network)
  await node.take(...rekey(node.authority.trustState))
  const readers = (index: number) =>
    names.filter((name) => reads(node, boxPairOf(person(keys[name])))[index])
  t.alike(readers(0), ['root', 'release', 'enrol', 'build'])
  t.alike(readers(1), ['root', 'release', 'enrol'])
})

test('the reader key of an external signer ends with that signer', async (t) => {
  const reader = await deriveReaderPair(keyOf(8), async (message) => sign(message, person(8)))
  const external = foundNetwork({
    ...spec,
    roles: { ...roles, release: { members: [keys.release, 8] } },
    ext: [privacyExtension([{ signer: keyOf(8), reader: reader.key }])]
  })
  const node = await nodeOf(external)
  await node.take(...rekey(node.authority.trustState))
  t.alike(reads(node, reader), [true, true])
  await node.take(signTrust(external.id, makeTrust({ ...spec, version: 2 }), [keys.root]))
  await node.take(...rekey(node.authority.trustState))
  t.alike(reads(node, reader), [false, false])
})

test('a rotated enrol key can revoke nothing and write no key record, also after a restart', async (t) => {
  const node = await nodeOf(network)
  const [first] = rekey(node.authority.trustState)
  await node.take(first!)
  const late = rekey(node.authority.trustState)
  const next = makeTrust({ ...spec, version: 2, roles: { ...roles, enrol: { members: [8] } } })
  const rotated = [
    {
      enrol: keyOf(keys.enrol),
      isPlanned: true,
      invites: [{ invite: keyOf(9), revoked: [], claims: [] }]
    }
  ]
  await node.take(signTrust(network.id, withRotatedKeys(next, rotated)!, [keys.root]))
  for (const one of [node, await node.restart()]) {
    t.alike(rotatedKeysOf(one.authority.trustState.trust!.body), rotated)
    t.is((await one.take(signRevoke(network.id, makeRevoke(network.id, keyOf(9))))).tag, 'refused')
    t.is((await one.take(...late)).tag, 'refused')
    t.is(currentGroup(one.authority.trustState).tag, 'stale')
  }
})
