/** Clusters whose members are healthy but do no work, crash together, or are cut off by their release. */
import test from 'brittle'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { ChainTerms, HardHistory } from '../../support/histories/hardships.ts'
import { memberApp } from '../../support/histories/member-app.ts'
import { Follower, type NodeHost } from '../../support/histories/server.ts'
import { World } from '../../support/histories/world.ts'

const timeout = 5 * MINUTE
const release = { tag: 'release', quality: 'good', via: 'laptop', startMs: 8 * SECOND } as const
const quick: ChainTerms = { gapMs: 2 * SECOND, isRegular: true, needsQuorum: true }
const stall = { tag: 'stall', forMs: 600 * MINUTE } as const
const crash = (pick: number) => ({ tag: 'break-app', pick, forMs: SECOND }) as const

async function open(chain?: ChainTerms, terms: Partial<HardHistory> = {}) {
  const cluster = { maxUnavailable: 1, ...(chain && { chain }) }
  const fleet = { seed: 3, servers: 4, hasSeeder: true, traffic: 10, isStaged: false, steps: [] }
  const world = new World({ ...fleet, cluster, ...terms })
  await world.begin()
  const seqOf = ({ installed }: NodeHost): number => world.checker.find(installed)!.seq
  const running = (seq: number) => world.online.filter((server) => seqOf(server) === seq)
  const passUntil = async (isDone: () => boolean, limitMs = 30 * MINUTE): Promise<void> => {
    const endMs = world.network.nowMs + limitMs
    while (!isDone() || world.checker.violation !== null) {
      if (world.network.nowMs > endMs || world.checker.violation !== null)
        throw new Error([...world.trace, world.checker.violation?.message].join('\n'))
      await world.pass(5 * SECOND)
    }
  }
  const faults = async () =>
    await Promise.all(world.online.map(async ({ node }) => (await node!.status()).faults ?? {}))
  return { world, running, passUntil, faults }
}

test(
  'a canary that stops signing after its pass keeps the others running, and gets the fix first',
  { timeout },
  async (t) => {
    const { world, running, passUntil, faults } = await open(quick)
    await world.apply({ tag: 'release-stalling', ageMs: 100 * SECOND })
    await world.pass(20 * MINUTE)
    const stalled = running(2)
    t.is(stalled.length, 1)
    const listed = await faults()
    t.alike(
      listed.flatMap((one) => one.stalled?.name ?? []),
      ['signed']
    )
    t.ok(listed.some(({ waiting }) => waiting?.members[0]?.state === 'stalled'))
    t.absent(world.checker.releases[1]!.isHalted, 'it does not count against the release')
    await world.apply({ tag: 'hotfix' })
    await passUntil(() => running(3).length > 0, 2 * MINUTE)
    t.ok(running(3)[0] === stalled[0])
    await passUntil(() => running(3).length === 4, 6 * MINUTE)
  }
)

test(
  'a rollout does not complete while a member has stopped working on its release',
  { timeout },
  async (t) => {
    const { world, running, passUntil } = await open(quick)
    await world.apply(release)
    await passUntil(() => running(2).length === 1)
    const pick = world.online.indexOf(running(2)[0]!) / 4
    await passUntil(() => running(2).length === 4)
    await world.apply({ ...stall, pick, forMs: 10 * MINUTE })
    const phases = async () => {
      const statuses = await Promise.all(world.online.map(({ node }) => node!.status()))
      return [...new Set(statuses.map(({ rollout }) => rollout?.phase))]
    }
    await world.pass(9 * MINUTE)
    t.alike(await phases(), ['filling'], 'it neither completes nor is blocked by a finding')
    await world.pass(3 * MINUTE)
    t.alike([await phases(), world.checker.violation], [['completed'], null])
  }
)

test(
  'a member still counts as stalled after its reboot, and after an earlier stall',
  { timeout },
  async (t) => {
    const { world, running } = await open(quick)
    await world.apply({ ...stall, pick: 0, forMs: 4 * MINUTE })
    await world.pass(6 * MINUTE)
    await world.apply({ ...stall, pick: 0 })
    await world.apply({ tag: 'hold', pick: 0, forMs: 60 * MINUTE })
    await world.pass(30 * SECOND)
    await world.apply(release)
    await world.pass(5 * MINUTE)
    await world.apply({
      tag: 'restart',
      isOrderly: true,
      downMs: 5 * SECOND,
      pick: 0,
      canary: false
    })
    await world.pass(10 * MINUTE)
    t.alike([running(2).length, world.checker.violation], [0, null])
  }
)

test('a chain that has stopped altogether gets its fix', { timeout }, async (t) => {
  for (const gapMs of [0, 3 * MINUTE]) {
    const { world, running, passUntil } = await open(quick)
    for (const pick of [0, 0.3, 0.6, 0.9]) {
      await world.apply({ ...stall, pick, isFixedByRelease: true })
      await world.pass(gapMs)
    }
    await world.pass(2 * MINUTE)
    await world.apply({ tag: 'hotfix' })
    await t.execution(passUntil(() => running(2).length === 4, 8 * MINUTE))
  }
})

test(
  'a stalled member takes a fix beside one that fails for lack of a quorum',
  { timeout },
  async (t) => {
    const { world, running, passUntil } = await open(quick)
    for (const pick of [0, 0.3, 0.6]) {
      await world.apply({ ...stall, pick, isFixedByRelease: true })
      await world.pass(2 * MINUTE)
    }
    await world.apply({ tag: 'break-app', pick: 0.9, forMs: 60 * MINUTE })
    await world.pass(6 * MINUTE)
    await world.apply({ tag: 'hotfix' })
    await t.execution(passUntil(() => running(2).includes(world.online[0]!), 4 * MINUTE))
  }
)

test(
  'the last sound member does not take the release that has stalled the others as its fix',
  { timeout },
  async (t) => {
    const { world, running, passUntil } = await open(quick)
    const last = world.online[0]!
    await last.setHold(true)
    await world.apply(release)
    await passUntil(() => running(2).length === 3)
    await world.pass(5 * MINUTE)
    for (const pick of [0.3, 0.6]) {
      await world.apply({ ...stall, pick, isFixedByRelease: true })
      await world.pass(2 * MINUTE)
    }
    await last.setHold(false)
    await world.pass(5 * MINUTE)
    memberApp(last).failProbe()
    await world.pass(15 * MINUTE)
    t.alike([running(1).includes(last), world.checker.violation], [true, null])
    t.absent(world.trace.some((line) => line.endsWith(`${last.name} starts 2`)))
    await world.apply({ tag: 'hotfix' })
    await t.execution(passUntil(() => running(3).length === 4, 15 * MINUTE))
  }
)

test('no follower starts a release whose hotfix is open', { timeout }, async (t) => {
  const { world, running, passUntil } = await open(undefined, { followers: 1 })
  const follower = world.network.hosts.find((host) => host instanceof Follower)!
  const starts = () =>
    world.trace.flatMap((line) => line.split(`${follower.name} starts `).slice(1))
  await follower.setHold(true)
  await world.apply(release)
  await passUntil(() => running(2).length === 4)
  await world.pass(20 * MINUTE)
  await world.apply({ tag: 'hotfix' })
  await world.pass(40 * SECOND)
  await follower.setHold(false)
  await passUntil(() => starts().includes('3'), 120 * MINUTE)
  t.alike(starts(), ['1', '3'])
})

test('slow, irregular and keyless members upgrade, and none is listed', { timeout }, async (t) => {
  const chains: readonly ChainTerms[] = [
    { ...quick, gapMs: 10 * MINUTE, isRegular: false },
    { ...quick, gapMs: 20 * SECOND, isRegular: false, signsInTurn: true },
    { ...quick, hasKeyless: true }
  ]
  for (const chain of chains) {
    const { world, running, passUntil } = await open(chain, { seed: 4 })
    await world.apply(release)
    await passUntil(() => running(2).length === 4, 20 * MINUTE)
    t.absent(world.reached.has('problem stalled'))
  }
})

test('only crashes beyond the limit stay on the record of a release', { timeout }, async (t) => {
  const reboot = { tag: 'restart', isOrderly: false, downMs: 20 * SECOND, canary: false } as const
  const cases = [
    { steps: [crash(0), crash(0.3), crash(0.6)], members: 3 },
    { steps: [crash(0)], members: 0 },
    { steps: [{ ...reboot, pick: 0.9 }, crash(0)], members: 0 }
  ]
  for (const { steps, members } of cases) {
    const { world, running, passUntil, faults } = await open()
    await world.apply(release)
    await passUntil(() => running(2).length === 4)
    await world.pass(MINUTE)
    for (const step of steps) await world.apply(step)
    await world.pass(20 * MINUTE)
    for (const server of world.online) {
      await world.restart(server, { ...reboot, pick: 0, isOrderly: true })
      await world.pass(MINUTE)
    }
    const counts = (await faults()).map(({ lostQuorum }) => lostQuorum?.members ?? 0)
    t.alike([Math.max(...counts), world.checker.violation], [members, null])
  }
})

test(
  'a hotfix is not blocked by members that fail as the version before it did',
  { timeout },
  async (t) => {
    const { world, running, passUntil, faults } = await open()
    await world.apply({ tag: 'break-app', pick: 0, forMs: 60 * MINUTE, isFixedByRelease: true })
    await world.pass(2 * MINUTE)
    await world.apply({ tag: 'hotfix' })
    await passUntil(() => running(2).length === 2)
    memberApp(running(1)[0]!).break(1)
    for (let step = 0; step < 24; step++) {
      await world.pass(5 * SECOND)
      t.absent((await faults()).some(({ canary }) => canary !== undefined))
    }
    await passUntil(() => running(2).length === 4, 4 * MINUTE)
  }
)

test(
  'a member that its release cuts off goes back only before its pass',
  { timeout },
  async (t) => {
    for (const hasPassed of [false, true]) {
      const { world, running, passUntil } = await open()
      await world.apply(release)
      await passUntil(() => running(2).length === (hasPassed ? 2 : 1))
      const canary = world.online.find(({ name }) =>
        world.trace.find((line) => line.endsWith('starts 2'))!.includes(`${name} `)
      )!
      canary.isCutOff = true
      world.network.rewire()
      await world.network.run(2 * MINUTE)
      t.ok((await canary.node!.status()).faults?.isolated)
      await world.network.run(3 * MINUTE)
      t.alike([running(1).includes(canary), running(2).length], hasPassed ? [false, 2] : [true, 0])
    }
  }
)
