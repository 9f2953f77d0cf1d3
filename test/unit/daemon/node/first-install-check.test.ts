// S93: when a new node may rely on its view of the trust for a first install.
import test from 'brittle'
import type { Bytes } from '../../../../lib/core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { FirstInstallCheck, type PeerFacts } from '../../../../lib/net/replica/first-install.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import type { Checkpoint } from '../../../../lib/core/trust/state/chain.ts'
import { emptyTrustState } from '../../../../lib/core/trust/state/derive-state.ts'
import {
  foundNetwork,
  idOf,
  idOfStatement,
  makeTrust,
  signTrust
} from '../../../support/core/statements.ts'
import { admitAll } from '../../../support/core/role-evidence.ts'

const network = foundNetwork()
const second = signTrust(network.id, makeTrust({ version: 2 }), [1, 2])
const third = signTrust(network.id, makeTrust({ version: 3 }), [1, 2])
const rival = signTrust(network.id, makeTrust({ version: 2, name: 'demo', feeds: [] }), [2, 3])

function trustStateOf(
  statements: readonly (typeof second)[],
  checkpoint: Checkpoint | null = null
): TrustState {
  return admitAll(emptyTrustState(network.id, checkpoint), statements)
}

function peers(count: number, trustVersion = 1): PeerFacts {
  return { peers: Array.from({ length: count }, () => ({ trustVersion })), isInstalled: false }
}

const alone = peers(0)
const bare = trustStateOf([network.first])
const idOfFirst: Bytes = network.id

test('S93 a met checkpoint needs no peers', (t) => {
  const check = new FirstInstallCheck()
  const checkpoint = { version: 2, id: idOfStatement(second) }
  t.is(check.leftMs(trustStateOf([network.first, second], checkpoint), alone, 0), 0)
  t.is(check.leftMs(trustStateOf([network.first, second, third], checkpoint), alone, 0), 0)
})

test('S93 an unmet checkpoint never settles', (t) => {
  const checkpoint = { version: 2, id: idOfStatement(second) }
  const below = emptyTrustState(network.id, checkpoint)
  const check = new FirstInstallCheck()
  t.is(check.leftMs(below, peers(9), 0), null)
  t.is(check.leftMs(below, peers(9), 10 * MINUTE), null)
})

test('S93 with a bare network id four peers must agree for a minute', (t) => {
  const check = new FirstInstallCheck()
  t.is(check.leftMs(bare, peers(3), 0), null)
  t.is(check.leftMs(bare, peers(3), 10 * MINUTE), null, 'three peers are never enough')
  t.is(check.leftMs(bare, peers(4), 11 * MINUTE), MINUTE)
  t.is(check.leftMs(bare, peers(4), 11 * MINUTE + 40 * SECOND), 20 * SECOND)
  t.is(check.leftMs(bare, peers(4), 12 * MINUTE), 0)
})

test('S93 the wait restarts when one of the four peers leaves', (t) => {
  const check = new FirstInstallCheck()
  t.is(check.leftMs(bare, peers(4), 0), MINUTE)
  t.is(check.leftMs(bare, peers(3), 59 * SECOND), null)
  t.is(check.leftMs(bare, peers(4), 60 * SECOND), MINUTE)
})

test('S93 the wait restarts when a newer trust arrives', (t) => {
  const check = new FirstInstallCheck()
  t.is(check.leftMs(bare, peers(4), 0), MINUTE)
  t.is(check.leftMs(bare, peers(4), 2 * MINUTE), 0)
  const next = trustStateOf([network.first, second])
  t.is(check.leftMs(next, peers(4, 2), 2 * MINUTE), MINUTE)
  t.is(check.leftMs(next, peers(4, 2), 3 * MINUTE), 0)
})

test('S93 two distinct feeds can replace four peers', (t) => {
  const check = new FirstInstallCheck()
  check.fromFeed(idOf(1), idOfFirst)
  check.fromFeed(idOf(1), idOfFirst)
  t.is(check.leftMs(bare, alone, 0), null)
  check.fromFeed(idOf(2), idOfStatement(second))
  t.is(check.leftMs(bare, alone, 0), null, 'the other peer supplied a different trust')
  check.fromFeed(idOf(2), idOfFirst)
  t.is(check.leftMs(bare, alone, 0), MINUTE)
  t.is(check.leftMs(bare, alone, MINUTE), 0)
})

test('S93 a trust fork never settles, even after a checkpoint', (t) => {
  const checkpoint = { version: 1, id: network.id }
  for (const configured of [null, checkpoint]) {
    const forked = trustStateOf([network.first, second, rival], configured)
    t.ok(forked.fork.length > 0)
    const check = new FirstInstallCheck()
    for (const feed of [1, 2]) check.fromFeed(idOf(feed), forked.trust!.id)
    t.is(check.leftMs(forked, { ...peers(9), isInstalled: false }, 0), null)
    t.is(check.leftMs(forked, { ...peers(9), isInstalled: true }, 9 * MINUTE), null)
  }
})

test('an installed node skips the check unless it has no trust', (t) => {
  t.is(new FirstInstallCheck().leftMs(bare, { ...peers(0), isInstalled: true }, 0), 0)
  const noTrust = emptyTrustState(network.id)
  t.is(new FirstInstallCheck().leftMs(noTrust, { ...peers(9), isInstalled: true }, 0), null)
})

test('S93 a peer that reports a newer trust adds at most a minute to the wait', (t) => {
  const check = new FirstInstallCheck()
  const newer = { ...alone, peers: [...peers(4).peers, { trustVersion: 2 }] }
  for (const feed of [1, 2]) check.fromFeed(idOf(feed), idOfFirst)
  t.is(check.leftMs(bare, peers(4), 0), MINUTE)
  t.is(check.leftMs(bare, newer, MINUTE), MINUTE)
  t.is(check.leftMs(bare, peers(4), 90 * SECOND), 0, 'the peer left')
  t.is(check.leftMs(bare, newer, 2 * MINUTE), 0, 'reconnecting does not restart the wait')
  t.is(check.leftMs(trustStateOf([network.first], { version: 1, id: network.id }), newer, 0), 0)
})

test('S93 agreement on a trust below the checkpoint does not count', (t) => {
  const below = { ...bare, checkpoint: { version: 2, id: idOfStatement(second) } }
  t.is(new FirstInstallCheck().leftMs(below, peers(9), 0), null)
})
