import test from 'brittle'
import { fromText, toHex } from '../../../../lib/core/base/bytes.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { peerRequestFrame } from '../../../../lib/core/records/frames/peer-test.ts'
import * as json from '../../../../lib/core/records/json-format.ts'
import { daemonFormat } from '../../../support/core/analysis.ts'
import {
  metric,
  PeerFleet,
  peerTest,
  type Member,
  type World
} from '../../../support/daemon/peer-fleet.ts'

const [down, up, peers] = [{ keys: metric() }, { keys: metric('up') }, { keys: peerTest }]
const newReads =
  (value: number | null) =>
  ({ isNew }: Member) =>
    isNew ? value : 100
const onlyOld = (_: Member, canary: Member): boolean => !canary.isNew
const lull = (left: number) => (_: Member, ms: number) => (ms < 0 ? 100 : left)
const height = (ms: number): number => 9_000 + ms / SECOND
const isUp = ({ uptimeMs }: Member, minutes: number): boolean => uptimeMs > minutes * MINUTE

/** What the first node says in the end. */
const bad: Readonly<Record<string, readonly [World, RegExp]>> = {
  'does no work': [
    { ...down, reading: newReads(0) },
    /repeated regression in metric work \(100 → 0\)/
  ],
  'does a third of the work': [{ ...down, reading: newReads(33) }, /100 → 33/],
  'triples a backlog': [{ ...up, reading: newReads(300) }, /100 → 300/],
  'lacks the reading': [{ ...down, reading: newReads(null) }, /no longer offers it/],
  'stays at its height': [
    { ...down, reading: (node, ms) => height(node.isNew ? 0 : ms) },
    /has stopped at/
  ],
  'works for a minute': [
    { ...down, reading: (node) => (node.isNew && isUp(node, 1) ? 0 : 100) },
    /→ 0/
  ],
  'does no work in an open network': [{ ...down, isOpen: true, reading: newReads(0) }, /→ 0/],
  'does no work on a follower': [{ ...down, followers: [0], reading: newReads(0) }, /→ 0/],
  'does no work, with the analysis off': [
    { ...down, plan: { analysis: { policy: 'off' } }, reading: newReads(0) },
    /→ 0/
  ],
  'does no work, and cannot be rolled back': [
    { ...down, canRollBack: false, reading: newReads(0) },
    /lasting/
  ],
  'does no work during a short lull': [
    { ...down, reading: (node, ms) => (node.isNew || (ms > 0 && ms < 8 * MINUTE) ? 0 : 100) },
    /→ 0/
  ],
  'does no work, and one member claims a lull': [
    {
      ...down,
      members: 3,
      reading: (node, ms) => (node.isNew || (node.index === 1 && ms > 0) ? 0 : 100)
    },
    /→ 0/
  ],
  'talks only to new versions': [
    { ...peers, passes: (a, b) => a.isNew === b.isNew },
    /verify.peer failed on 3 of 3 testers/
  ],
  'fails, and one tester claims a pass': [
    { ...peers, members: 4, passes: (a, b) => a.index === 1 || !b.isNew },
    /on 2 of 3/
  ],
  'fails, and few members can reach it': [
    { ...peers, members: 9, passes: (a, b) => a.index > 6 && !b.isNew },
    /on 2 of 2/
  ],
  'fails, after a mishap of one of its two testers': [
    { ...peers, members: 3, passes: (a, b) => !b.isNew && (a.index === 1 || a.testsRun > 1) },
    /on 2 of 2/
  ],
  'cannot print its address': [
    { ...peers, hasAddress: ({ isNew }) => !isNew },
    /verify.peer.address exited/
  ]
}

/** The same, and how often it has rolled back. */
const good: Readonly<Record<string, readonly [World, RegExp, number?]>> = {
  'does a little less work': [{ ...down, reading: newReads(70) }, /^passed/],
  'gains height': [{ ...down, reading: (_, ms) => height(ms) }, /^passed/],
  'finds peers in three minutes': [
    { ...down, reading: (node) => (isUp(node, 3) ? 100 : 0) },
    /^passed/
  ],
  'finds peers in eight minutes': [
    { ...down, reading: (node) => (isUp(node, 8) ? 100 : 0) },
    /^passed/,
    1
  ],
  'meets less demand everywhere': [{ ...down, members: 4, reading: lull(30) }, /^passed/],
  'has a reading that is always zero': [{ ...up, reading: () => 0 }, /^not measured/],
  'follows an idle version': [
    { ...down, reading: () => 0 },
    /^not measured: metric work has no steady/
  ],
  'drops the reading from ota.json': [
    { ...down, newKeys: {} },
    /^not measured: metric work is no longer declared/
  ],
  'answers only after a minute': [
    { ...peers, passes: (_, b) => isUp(b, 1) },
    /^passed; verify.peer passed on 3/
  ],
  'is behind a firewall': [{ ...peers, passes: () => false }, /^not measured: not tested by peers/],
  'has one tester, which lies': [
    { ...peers, members: 2, passes: onlyOld },
    /not tested by peers \(one/
  ],
  'has a liar among two testers': [
    { ...peers, members: 3, passes: (a, b) => a.index === 1 || !b.isNew },
    /not tested by peers/
  ],
  'has a lying tester, and one that fails after its pass': [
    { ...peers, members: 3, passes: (a, b) => !b.isNew || (a.index === 1 && !isUp(b, 1)) },
    /not tested by peers/
  ],
  'meets an outage of the network': [
    { ...peers, passes: (_, __, ms) => ms < 10 * SECOND || ms > 9 * MINUTE },
    /^passed/,
    1
  ],
  'is the first with the test': [
    { keys: {}, newKeys: peerTest, passes: onlyOld },
    /not tested by peers/
  ]
}

for (const [name, [world, text]] of Object.entries(bad)) {
  test(`halted: a release that ${name}`, async (t) => {
    const fleet = new PeerFleet(world)
    t.alike([await fleet.rollOut(), fleet.upgraded], ['halted', 1])
    t.ok(text.test(fleet.canary.text), fleet.canary.text)
    t.is(fleet.rollbacks, world.canRollBack === false ? 0 : 2)
  })
}

for (const [name, [world, text, rollbacks = 0]] of Object.entries(good)) {
  test(`accepted: a release that ${name}`, async (t) => {
    const fleet = new PeerFleet(world)
    t.alike([await fleet.rollOut(1), fleet.rollbacks], ['completed', rollbacks])
    t.ok(text.test(fleet.canary.text), fleet.canary.text)
  })
}

test('a pass of either check shortens the rollout, and is stored', async (t) => {
  for (const world of [down, peers]) {
    const fleet = new PeerFleet(world)
    await fleet.rollOut()
    t.ok(fleet.ms < 8 * MINUTE, `${fleet.ms} ms`)
    const { canary } = fleet.canary.store
    t.alike(json.parse(daemonFormat, json.stringify(daemonFormat, canary), 'it'), canary)
  }
})

test('a lull on all nodes rolls nothing back, unless anyone could claim it', async (t) => {
  for (const isOpen of [false, true]) {
    const fleet = new PeerFleet({ ...down, isOpen, reading: lull(0) })
    t.is(await fleet.rollOut(1), 'completed')
    t.is(fleet.rollbacks > 0, isOpen)
    t.ok(fleet.canary.text.startsWith('not measured: metric work'), fleet.canary.text)
  }
})

test('after the passes, one member tests the old version if none is left on it', async (t) => {
  for (const isEverywhere of [false, true]) {
    const reading = (node: Member, ms: number) =>
      ms > 9 * MINUTE && (isEverywhere || node.isNew) ? 0 : 100
    const fleet = new PeerFleet({ ...down, reading })
    await fleet.rollOut(isEverywhere ? Infinity : 1)
    await fleet.run(50 * MINUTE)
    t.is(fleet.rollbacks, isEverywhere ? 1 : 2)
  }
})

test('only members take part, and only if their operators agree', async (t) => {
  const others = [1, 2, 3]
  for (const world of [
    { isOpen: true },
    { followers: [0] },
    { followers: others },
    { declines: [0] },
    { declines: others }
  ]) {
    const fleet = new PeerFleet({ ...peers, ...world })
    await fleet.rollOut(1)
    t.ok(fleet.members.every(({ testsRun }) => testsRun === 0))
    t.ok(fleet.canary.text.startsWith('not measured: not tested by peers'))
  }
})

test('an address reaches only its tester, which limits the rate of tests', async (t) => {
  const fleet = new PeerFleet({ ...peers, members: 3 })
  await fleet.rollOut(1)
  const request = fleet.requests.find(({ to }) => to !== null)!
  t.absent(toHex(peerRequestFrame.encode(request)).includes(toHex(fromText('peer.test'))))
  const testsRun = (): number => fleet.members.reduce((sum, one) => sum + one.testsRun, 0)
  const before = testsRun()
  for (const member of fleet.members) member.handle(request)
  fleet.send({ ...request, release: new Uint8Array(32) }, noop)
  await fleet.run(SECOND)
  t.is(testsRun() - before, 1, 'no other member can read it, and the release must be known')
  for (let sent = 0; sent < 100; sent++)
    await new Promise((resolve) => fleet.send(request, resolve))
  t.ok(testsRun() - before <= 31, `${testsRun() - before} tests`)
})
