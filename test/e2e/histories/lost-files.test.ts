/** Whenever a server loses its journal, the rollout ends, and the next release reaches every server. */
import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import type { HardHistory, LostFiles } from '../../support/histories/hardships.ts'
import { play } from '../../support/histories/world.ts'

const seeds = Number(process.env['TEST_HISTORIES'] ?? 2)

function history(seed: number, files: LostFiles): HardHistory {
  const random = new SeededRandom(seed)
  const oneOf = <T>(list: readonly T[]): T => list[Math.floor(random.next() * list.length)]!
  const release = { tag: 'release', via: 'laptop', startMs: SECOND } as const
  const target = { pick: random.next(), canary: random.next() < 0.8 }
  const downMs = oneOf([5 * SECOND, MINUTE, 10 * MINUTE])
  const traffic = oneOf([0, 10, 10])
  const isFaulty = traffic > 0 && random.next() < 0.3
  const isStaged = random.next() < 0.5
  return {
    seed,
    servers: oneOf([1, 2, 3, 5]),
    hasSeeder: true,
    traffic,
    isStaged,
    steps: [
      { ...release, quality: isFaulty ? 'errors' : 'good', afterMs: 0 },
      {
        tag: 'lose-files',
        files,
        ...target,
        downMs,
        afterMs: Math.floor(random.next() * 6 * MINUTE)
      },
      { ...release, quality: 'good', afterMs: isStaged && traffic === 0 ? 6 * HOUR : HOUR }
    ]
  }
}

for (const files of ['journal', 'journal and current', 'home'] as const) {
  test(`a server that loses its ${files} delays no release`, { timeout: HOUR }, async (t) => {
    for (let seed = 1; seed <= seeds; seed++) {
      const { violation, trace } = await play(history(seed, files))
      t.is(violation?.message, undefined, `seed ${seed}`)
      t.ok(/--wait on \S+ 2 (completed|halted)/.test(trace.join('\n')), 'the rollout has a result')
    }
  })
}

test('a stage whose only canary loses its journal ends', { timeout: HOUR }, async (t) => {
  const canary = { pick: 0, canary: true, downMs: MINUTE }
  const { violation } = await play({
    ...history(3, 'journal'),
    servers: 5,
    traffic: 0,
    isStaged: true,
    steps: [
      { tag: 'release', via: 'laptop', startMs: SECOND, quality: 'good', afterMs: 0 },
      { tag: 'lose-files', files: 'journal', ...canary, afterMs: 6 * MINUTE }
    ]
  })
  t.is(violation?.message, undefined)
})
