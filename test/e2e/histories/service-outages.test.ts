/** A sample of `npm run suite -- outages`, and the outages that hit several trials at once. */
import test from 'brittle'
import { toHex } from '../../../lib/core/base/bytes.ts'
import { fromZ32 } from '../../../lib/core/trust/z32.ts'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import {
  drawIncidentHistory,
  IncidentWorld,
  playIncident,
  type IncidentHistory
} from '../../support/histories/incident-history.ts'
import {
  drawOutageHistory,
  playOutage,
  ServiceWorld,
  type OutageHistory
} from '../../support/histories/outage-history.ts'
import { drawHistoryIn, networkKinds } from '../../support/histories/hardships.ts'
import { play } from '../../support/histories/world.ts'

const slow = { timeout: 600_000 }

test('an outage fails no good release, and hides no bad release', slow, async (t) => {
  for (const quality of ['good', 'bad'] as const)
    for (let seed = 1; seed <= 4; seed++)
      t.is((await playOutage(drawOutageHistory(seed, quality))).violation, null)
})

test('workers that crash on several nodes during their trials halt nothing', slow, async (t) => {
  const history: OutageHistory = {
    seed: 1,
    servers: 3,
    followers: 0,
    rollout: 'default',
    handover: 'overlap',
    web: 'none',
    worker: 'exit',
    connectMs: 0,
    isWordingKnown: false,
    from: 'second',
    afterMs: 10 * SECOND,
    forMs: 0,
    defectMs: null
  }
  for (const forMs of [5 * SECOND, 20 * SECOND, HOUR]) {
    const { violation, trace } = await playOutage({ ...history, forMs })
    const count = (text: string): number => trace.filter((line) => line.includes(text)).length
    t.alike([violation, count('report failed')], [null, 0])
    t.ok(count('suspected-failure') >= 2, 'several nodes were affected')
  }
})

test('a bad release is halted after an outage that has delayed its canary', slow, async (t) => {
  const { violation, trace } = await playOutage(drawOutageHistory(34, 'bad'))
  t.is(violation, null)
  t.ok(trace.filter((line) => line.includes('suspected-failure')).length > 2)
})

const incident: IncidentHistory = {
  ...drawIncidentHistory(1),
  servers: 2,
  followers: 0,
  rollout: 'default',
  handover: 'overlap',
  web: 'requests',
  worker: 'none',
  from: 'first',
  afterMs: 5 * SECOND,
  forMs: 10 * MINUTE,
  defectMs: null,
  migration: 'none',
  missingRoute: 404,
  isFaster: true,
  hasShadows: false,
  stepsFrom: 'rollback',
  steps: []
}

test('commands end the wait for an outage, and a broken old version is left', slow, async (t) => {
  for (const action of ['widen-all', 'resume', 'apply-now'] as const) {
    const steps = [{ action, afterMs: 90 * SECOND }]
    t.is((await playIncident({ ...incident, steps })).violation, null, action)
  }
  t.is((await playIncident({ ...incident, migration: 'breaks-old' })).violation, null)
})

/** Completes 2.0.0 on three servers and rolls it back. `running` counts the servers that have gone back. */
async function rollBack(
  changes: Partial<IncidentHistory>,
  before?: (world: IncidentWorld) => void
) {
  const world = new IncidentWorld({ ...incident, servers: 3, forMs: 0, ...changes })
  Object.assign(world, { failingShare: 1 })
  world.team.migrates = world.changes.migration !== 'none'
  await world.beginRollout()
  const pass = (ms: number) => world.network.run(ms)
  await world.passUntil(() => world.settledOn(2) === world.nodes.length, 2 * HOUR)
  await pass(2 * MINUTE)
  before?.(world)
  await pass(2 * MINUTE)
  await world.team.rollBack()
  await pass(MINUTE)
  const running = () => world.nodes.filter(({ runs }) => world.seqOf(runs) === 3).length
  return { world, pass, running }
}

test('a rollback that breaks a working server goes no further', slow, async (t) => {
  for (const fleet of [
    {},
    { servers: 6 },
    { rollout: 'open' },
    { servers: 8, rollout: 'staged' }
  ] as const) {
    const { world, pass, running } = await rollBack({ ...fleet, migration: 'breaks-old' })
    await pass(10 * MINUTE)
    t.is(running(), 1, JSON.stringify(fleet))
    await world.team.widenAll()
    await pass(90 * SECOND)
    t.is(running(), world.nodes.length, 'widen --all goes on')
  }
})

test('a rollback waits neither for a lost route, nor in a fleet that fails', slow, async (t) => {
  for (const missingRoute of [404, 500] as const)
    t.is((await rollBack({ missingRoute })).running(), 3)
  const failing = await rollBack({ migration: 'breaks-old' }, (world) => {
    for (const { app } of world.nodes) app.count()
    world.fails = () => true
  })
  t.is(failing.running(), 3)
})

test('a command does not wait for an old version that cannot start', slow, async (t) => {
  const starting = { ...incident, web: 'probe', handover: 'exclusive' } as const
  for (const action of ['widen-all', 'apply-now'] as const) {
    const steps = [{ action, afterMs: 3 * SECOND }]
    t.is((await playIncident({ ...starting, steps })).violation, null, action)
  }
})

test('a canary that has been replaced during its absence gives way', slow, async (t) => {
  const calm = { ...incident, forMs: 0, stepsFrom: 'handover' } as const
  for (const action of ['reboot', 'absence'] as const) {
    const { violation, trace } = await playIncident({
      ...calm,
      steps: [{ action, afterMs: 20 * SECOND }]
    })
    const hasGivenWay = trace.some((line) => line.endsWith('report dropped replaced'))
    t.alike([violation, hasGivenWay], [null, action === 'absence'], action)
  }
})

test('a reboot does not hide what the release command has broken', slow, async (t) => {
  for (const seed of [3, 127, 128, 276])
    t.is((await playIncident(drawIncidentHistory(seed))).violation, null)
})

test('a route that only an unproven release had does not block its rollback', slow, async (t) => {
  t.is((await playIncident(drawIncidentHistory(94))).violation, null)
})

test('a canary does not stay on a broken old version for the sake of another', slow, async (t) => {
  for (const seed of [79, 269, 505, 727])
    t.is((await playIncident(drawIncidentHistory(seed))).violation, null)
})

test('a node whose release command outlasts an outage waits for a doubt', slow, async (t) => {
  t.is((await playIncident(drawIncidentHistory(761))).violation, null)
})

// A queue halts as soon as it has synced, so only a plan with stages stays in that state for a while.
test('apply --now says that a rollout is about to halt', slow, async (t) => {
  for (const [seed, afterMs] of [
    [65, 50 * SECOND],
    [228, 130 * SECOND],
    // In the second of the deciding report.
    [228, 87_022]
  ] as const) {
    const { violation, trace } = await playIncident({
      ...drawIncidentHistory(seed),
      rollout: 'staged',
      servers: 8,
      steps: [{ action: 'apply-now', afterMs }]
    })
    t.alike([violation, trace.some((line) => line.endsWith('about to be halted'))], [null, true])
  }
})

test('a rollback begins in time although two nodes miss their turns', slow, async (t) => {
  t.is((await playIncident(drawIncidentHistory(796))).violation, null)
})

test('a bad release does not pass against an old version that it has broken', slow, async (t) => {
  for (const seed of [417, 916]) {
    const { violation, trace } = await playIncident(drawIncidentHistory(seed))
    t.alike([violation, trace.some((line) => line.endsWith('analysis regressed'))], [null, true])
  }
})

test('a canary that doubts its pass holds the rollout until it passes again', slow, async (t) => {
  const world = new ServiceWorld({ ...incident, afterMs: 130 * SECOND, forMs: 12 * MINUTE })
  await world.beginRollout()
  const hex = toHex(fromZ32(world.checker.releases[1]!.name))
  const holders = (): number => world.online[0]!.process!.pool.aggregate(hex).held
  await world.network.run(13 * MINUTE)
  t.alike([world.isDown, holders()], [true, 1])
  await world.network.run(15 * MINUTE)
  t.alike([holders(), world.isCompleted, world.settledOn(2)], [0, true, 2])
})

test('a finding undoes no rollback, and failed requests keep it on one node', slow, async (t) => {
  const broken = { ...incident, migration: 'breaks-old', forMs: 0, stepsFrom: 'handover' } as const
  for (const action of ['rollback', 'staged-rollback'] as const) {
    const steps = [{ action, afterMs: 15 * MINUTE }]
    const { violation, trace } = await playIncident({ ...broken, steps })
    const count = (text: string): number => trace.filter((line) => line.includes(text)).length
    t.alike([violation, count('rollback: analysis regressed')], [null, 1], action)
    t.is(count('rollback: completed'), 0)
  }
})

test('a canary that goes back after failed rollbacks reports no pass', slow, async (t) => {
  for (const kind of networkKinds) {
    const { violation, trace } = await play({
      ...drawHistoryIn(kind, 1_182),
      hasLiar: false,
      steps: [
        { tag: 'release', quality: 'errors', via: 'laptop', startMs: SECOND, afterMs: 82 * SECOND },
        { tag: 'outage', forMs: 5 * MINUTE, afterMs: 330 * SECOND },
        { tag: 'heal', afterMs: 20 * MINUTE }
      ]
    })
    t.is(violation?.message, undefined, kind)
    const tried = trace.flatMap((line) => /(\S+) starts 2$/.exec(line)?.[1] ?? [])
    t.is(new Set(tried).size, 1, 'the bad release stays on its canary')
  }
})
