/** Incidents in which it matters how old the evidence is, and which change came last. */
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import type { WordsAction, WordsHistory } from './types.ts'

const goodRelease = {
  web: 'requests',
  worker: 'none',
  defectMs: null,
  migration: 'none',
  missingRoute: null,
  hasSlowQuery: false,
  coldMs: 0,
  actions: [],
  readsEdges: true
} as const

/** A good release, with a short outage, a reboot after one, a harmful migration or a changed secret. */
export function withDatedEvents(history: WordsHistory): WordsHistory {
  const random = new SeededRandom(history.seed + 0xda7e_0000)
  const pick = <const T>(...values: T[]): T => values[Math.floor(random.next() * values.length)]!
  const between = (leastMs: number, mostMs: number): number =>
    Math.round(leastMs * (mostMs / leastMs) ** random.next())
  const step = (action: WordsAction, leastMs = SECOND, mostMs = 3 * MINUTE) => ({
    action,
    afterMs: between(leastMs, mostMs)
  })
  const base = {
    ...history,
    ...goodRelease,
    servers: pick(2, 3),
    rollout: history.rollout === 'open' ? 'open' : 'default',
    afterMs: between(10 * SECOND, 4 * MINUTE)
  } as const
  const withSecret = {
    ...base,
    hasSecret: true,
    servers: pick(1, 2, 3),
    followers: 0,
    rollout: 'default',
    handover: 'overlap',
    forMs: 0,
    actionsFrom: 'completion'
  } as const
  const wrong = step(pick('wrong-secret', 'wrong-secret', 'forced-wrong-secret'), MINUTE)
  const reboot = step(pick('reboot', 'slow-reboot'), SECOND, 6 * MINUTE)
  return pick<WordsHistory>(
    { ...base, from: 'completion', forMs: between(5 * SECOND, 20 * SECOND) },
    { ...base, from: 'first', forMs: between(5 * SECOND, 2 * MINUTE) },
    { ...base, from: 'first', web: pick('requests', 'probe', 'late-exit'), forMs: 2 * MINUTE },
    {
      ...base,
      servers: pick(1, 2),
      from: 'first',
      afterMs: between(SECOND, MINUTE),
      forMs: between(MINUTE, 4 * MINUTE),
      actions: [reboot],
      actionsFrom: 'outage-end'
    },
    { ...base, from: 'first', migration: 'breaks-old', forMs: pick(0, 0, 30 * SECOND) },
    { ...withSecret, actions: [wrong] },
    { ...withSecret, actions: [step('rollback'), wrong] },
    { ...withSecret, actions: [wrong], actionsFrom: 'steps', stepsFrom: 'handover' },
    // The trouble has another cause than the variables.
    {
      ...withSecret,
      from: 'completion',
      forMs: 5 * MINUTE,
      actions: [step('right-secret', MINUTE)],
      actionsFrom: 'outage'
    },
    {
      ...withSecret,
      migration: 'breaks-old',
      actions: [step('right-secret', SECOND, MINUTE), step('rollback', 3 * MINUTE, 5 * MINUTE)]
    }
  )
}
