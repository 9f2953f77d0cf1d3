/** Histories of servers whose app stops for each upgrade. Every one also checks the limit. */
import test from 'brittle'
import { DAY, HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { ClusterTerms, HardStep } from '../../support/histories/hardships.ts'
import { play } from '../../support/histories/world.ts'

const release = { tag: 'release', quality: 'good', via: 'laptop', startMs: 8 * SECOND } as const
const first = { pick: 0, canary: false }
const strict = { maxUnavailable: 1 }
/** Marks the end of the steps that matter, before the world repairs everything. */
const end = (afterMs: number): HardStep => ({ tag: 'heal', afterMs })

async function run(servers: number, cluster: ClusterTerms, steps: readonly HardStep[], terms = {}) {
  const fleet = { seed: 1, servers, cluster, hasSeeder: true, traffic: 10, isStaged: false }
  const { violation, trace, reached } = await play({ ...fleet, ...terms, steps })
  const before = trace.slice(
    0,
    trace.findIndex((line) => line.includes('faults stop'))
  )
  const stops = before.filter((line) => line.endsWith('stops its app')).length
  return { violation: violation?.message, stops, reached, text: before.join('\n') }
}

test('by default, a rollback stops one of four members at a time', async (t) => {
  const { violation, stops } = await run(4, { maxUnavailable: null }, [
    { ...release, afterMs: MINUTE },
    { tag: 'rollback', afterMs: 15 * MINUTE },
    end(5 * MINUTE)
  ])
  t.alike([violation, stops], [undefined, 8])
})

for (const maxUnavailable of [null, 1]) {
  test(`a follower takes no turns with the members, under the limit ${maxUnavailable}`, async (t) => {
    const steps = [{ ...release, afterMs: 0 }, end(20 * MINUTE)]
    const { violation, text } = await run(2, { maxUnavailable }, steps, { seed: 3, followers: 1 })
    t.alike([violation, /follower-\d+ starts 2/.test(text)], [undefined, true])
  })
}

test('by default, servers that have vanished delay nobody for long', async (t) => {
  const { violation, stops } = await run(4, { maxUnavailable: null }, [
    { ...release, afterMs: MINUTE },
    { tag: 'vanish', ...first, afterMs: 15 * MINUTE },
    { tag: 'vanish', ...first, afterMs: 0 },
    { tag: 'abort', afterMs: 0 },
    end(8 * MINUTE)
  ])
  t.alike([violation, stops], [undefined, 6])
})

test('a member that has been off for days still counts, and is named', async (t) => {
  const { violation, stops, reached, text } = await run(3, strict, [
    { tag: 'vanish', ...first, afterMs: 2 * MINUTE },
    { tag: 'silence', forMs: 3 * DAY, afterMs: 0 },
    { tag: 'restart', isOrderly: false, downMs: 5 * SECOND, ...first, afterMs: 0 },
    { tag: 'restart', isOrderly: false, downMs: 5 * SECOND, ...first, pick: 0.9, afterMs: MINUTE },
    { ...release, afterMs: MINUTE },
    end(45 * MINUTE)
  ])
  t.alike([violation, stops], [undefined, 0])
  t.ok(reached.has('problem waiting'))
  t.absent(/rollout 2 (hold|stalled|halted|completed)|--wait/.test(text), 'the rollout stays open')
})

test('a failing member gets its fix first, and then the others upgrade', async (t) => {
  for (const seed of [1, 2]) {
    const steps: readonly HardStep[] = [
      { tag: 'break-app', pick: 0, forMs: HOUR, isFixedByRelease: true, afterMs: 2 * MINUTE },
      { ...release, afterMs: MINUTE },
      end(25 * MINUTE)
    ]
    const { violation, stops } = await run(3, strict, steps, { seed })
    t.alike([violation, stops], [undefined, 2])
  }
})

test('a member that was broken upgrades soon after its repair', async (t) => {
  const { violation, text } = await run(3, strict, [
    { tag: 'break-app', pick: 0, forMs: 6 * MINUTE, afterMs: 2 * MINUTE },
    { ...release, afterMs: MINUTE },
    end(25 * MINUTE)
  ])
  t.is(violation, undefined)
  t.is(text.match(/stops its app/g)?.length, 3)
})

test('a member that is down holds up only its own shard', async (t) => {
  const { violation, stops } = await run(6, { ...strict, shards: 2 }, [
    { ...release, afterMs: 2 * MINUTE },
    { tag: 'vanish', ...first, afterMs: 20 * MINUTE },
    { tag: 'abort', afterMs: 0 },
    end(10 * MINUTE)
  ])
  t.alike([violation, stops], [undefined, 6 + 3])
})

test('a stage that waits for a member is not skipped', async (t) => {
  const steps: readonly HardStep[] = [
    { tag: 'vanish', ...first, afterMs: 2 * MINUTE },
    { ...release, afterMs: MINUTE },
    end(18 * MINUTE)
  ]
  const { violation, stops, text } = await run(6, strict, steps, { seed: 3, isStaged: true })
  t.alike([violation, stops], [undefined, 0])
  t.ok(text.includes('rollout 2 filling 1'))
  t.absent(text.includes('rollout 2 filling 2'))
})
