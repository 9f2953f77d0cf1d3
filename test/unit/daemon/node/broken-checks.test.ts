// A check that cannot run is named with its cause, and fails no release.
import test from 'brittle'
import * as fc from 'fast-check'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { metric, PeerFleet, peerTest, type Member } from '../../../support/daemon/peer-fleet.ts'

const notFound = { name: 'work', cause: 'GET /: HTTP 404, expected 200' }
const tooLarge = {
  name: 'work',
  cause: 'GET /: the page is larger than 4 MiB',
  exceedsLimit: true
} as const

/** The reading is missing on one of the versions. */
function unreadOn(version: 'old' | 'new', fault: typeof notFound): PeerFleet {
  const isAffected = (isNew: boolean): boolean => isNew === (version === 'new')
  return new PeerFleet({
    keys: metric(),
    reading: ({ isNew }) => (isAffected(isNew) ? null : 100),
    unread: (isNew) => (isAffected(isNew) ? [fault] : [])
  })
}

test('a reading that the old version does not give has its cause in the result', async (t) => {
  const fleet = unreadOn('old', notFound)
  t.is(await fleet.rollOut(1), 'completed')
  t.ok(fleet.canary.text.includes('metric work was not read (on the old version, GET /: HTTP 404'))
})

test('a reading that a release loses halts it, with the cause', async (t) => {
  const fleet = unreadOn('new', notFound)
  t.is(await fleet.rollOut(), 'halted')
  t.ok(
    fleet.canary.text.includes('the app no longer offers it: GET /: HTTP 404'),
    fleet.canary.text
  )
})

test('a page that is too large for the node gives neither a regression nor a pass', async (t) => {
  const fleet = unreadOn('new', tooLarge)
  t.is(await fleet.rollOut(1), 'completed')
  t.alike([fleet.rollbacks, fleet.canary.hasPassed], [0, false])
  t.ok(
    fleet.canary.text.includes('metric work was not read (GET /: the page is larger than 4 MiB)')
  )
})

const mistake = fc.constantFrom('none', 'address', 'run')

test('a node lists its peer test as broken exactly while it cannot run', async (t) => {
  const world = fc.record({
    old: mistake,
    next: mistake,
    isBehindFirewall: fc.boolean(),
    seed: fc.nat()
  })
  await fc.assert(
    fc.property(world, async ({ old, next, isBehindFirewall, seed }) => {
      // A release that breaks a working test is a regression, or is found in the next rollout.
      const mistakeOf = ({ isNew }: Member) => (isNew && old !== 'none' ? next : old)
      const fleet = new PeerFleet(
        {
          keys: peerTest,
          hasAddress: (node) => mistakeOf(node) !== 'address',
          passes: (tester, canary) =>
            mistakeOf(tester) !== 'run' && (tester === canary || !isBehindFirewall)
        },
        seed
      )
      const outcome = await fleet.rollOut(1)
      await fleet.run(MINUTE)
      const { canary } = fleet
      const cause = {
        address: 'verify.peer.address exited with code 1',
        run: 'no member passes verify.peer.run',
        none: 'other members cannot reach the app, probably because of NAT or a firewall'
      }[old]
      const wasTested = old === 'none' && !isBehindFirewall
      const isTold = canary.text.includes(
        wasTested ? 'verify.peer passed' : `not tested by peers (${cause}`
      )
      // Testers have yet to try a `run` whose `address` failed.
      const listed = old === 'address' && next === 'run' ? 'none' : mistakeOf(canary)
      return (
        outcome === 'completed' &&
        fleet.rollbacks === 0 &&
        isTold &&
        (canary.record.broken?.command ?? 'none') === listed
      )
    }),
    {
      numRuns: 14,
      examples: [
        [{ old: 'run', next: 'run', isBehindFirewall: false, seed: 1 }],
        [{ old: 'run', next: 'none', isBehindFirewall: false, seed: 1 }],
        [{ old: 'address', next: 'address', isBehindFirewall: false, seed: 1 }],
        [{ old: 'none', next: 'none', isBehindFirewall: true, seed: 1 }]
      ]
    }
  )
  t.pass()
})

test('a member that others cannot reach waits for them once, until they can', async (t) => {
  // Without hairpinning, its test of itself hangs too.
  for (const reachesItself of [true, false]) {
    const world = {
      keys: peerTest,
      members: 10,
      failsAfterMs: 30 * SECOND,
      passes: (tester: Member, canary: Member) => reachesItself && tester === canary
    }
    const first = new PeerFleet(world)
    t.is(await first.rollOut(1), 'completed')
    const { broken, unreached } = first.canary.record
    t.alike([broken, unreached], [null, { isSlow: true }])
    const times = first.requests.filter(({ purpose }) => purpose === 'test').slice(0, 9)
    t.is(new Set(times.map(({ issuedMs }) => issuedMs)).size, 2, 'nine testers in two rounds')

    const next = new PeerFleet({ ...world, passes: () => true })
    next.canary.record.unreached = unreached
    await next.rollOut(1)
    t.ok(next.canary.text.includes('not tested by peers (other members cannot reach'))
    await next.run(MINUTE)
    t.is(next.canary.record.unreached, null, 'testers have got through after the upgrade')
  }
})

test('the few members that do reach a node still test it, however slowly the others fail', async (t) => {
  for (const seed of [1, 2, 3]) {
    const fleet = new PeerFleet(
      {
        keys: peerTest,
        members: 10,
        failsAfterMs: 30 * SECOND,
        passes: (tester, canary) => tester.index >= 7 && !canary.isNew
      },
      seed
    )
    t.is(await fleet.rollOut(1), 'halted')
  }
})

test('one tester that fails does not make the test a problem', async (t) => {
  const fleet = new PeerFleet({ keys: peerTest, passes: (tester) => tester.index !== 1 })
  t.is(await fleet.rollOut(1), 'completed')
  t.is(fleet.canary.record.broken, null)
})
