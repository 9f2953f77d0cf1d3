/** Rolls a release out to the validators of a chain that needs more than two thirds of their votes. */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { PeerFleet, withProgress } from './peer-fleet.ts'
import { validators } from './reading-worlds.ts'

/** Only the first release is bad. */
export const validatorCases = ['casts-no-vote', 'slow-restarts', 'own-pauses'] as const

interface Outcome {
  /** The bad release was halted and the chain moves again, or the good one has completed. */
  readonly isRight: boolean
  readonly minutes: number
  readonly reached: number
  readonly text: string
}

export async function playValidators(
  kind: (typeof validatorCases)[number],
  members: number,
  { seed, progress }: { readonly seed: number; readonly progress: boolean | undefined }
): Promise<Outcome> {
  const random = new SeededRandom(seed + 3e6)
  const between = (fromMs: number, toMs: number): number =>
    fromMs * (toMs / fromMs) ** random.next()
  const usualRestartMs = between(30 * SECOND, 15 * MINUTE)
  const pauses = Array.from({ length: kind === 'own-pauses' ? 2 : 0 }, (_, index) => {
    const fromMs = (index === 0 ? 10 * MINUTE : 2 * HOUR) * random.next()
    return { fromMs, toMs: fromMs + between(2 * MINUTE, HOUR) }
  })
  const chain = validators(
    {
      members,
      meanGapMs: between(SECOND, 12 * SECOND),
      as: random.next() < 0.5 ? 'gauge' : 'counter',
      votes: () => kind !== 'casts-no-vote',
      isHalted: (ms) => pauses.some(({ fromMs, toMs }) => ms >= fromMs && ms < toMs),
      ...(kind === 'slow-restarts' && {
        restartMs: () => usualRestartMs * (0.7 + 0.6 * random.next())
      })
    },
    seed
  )
  const seen = { lastRiseMs: 0, value: 0 }
  const isCounter = 'counter' in chain.keys.metrics!.read[0]!
  const fleet = new PeerFleet(
    {
      members,
      keys: withProgress(chain.keys, progress),
      hasDaemonWindows: true,
      reading(node, ms) {
        const value = chain.reading(node, ms)!
        if (value > (isCounter ? 0 : seen.value)) Object.assign(seen, { lastRiseMs: ms, value })
        return value
      }
    },
    seed
  )
  fleet.ms = -20 * MINUTE
  const result = await fleet.rollOutInQueue()
  const [minutes, reached] = [fleet.ms / MINUTE, fleet.upgraded]
  const texts = fleet.members.map(
    ({ index, findings, text }) => `\n  node ${index}: ${[...findings, text].join(' | ')}`
  )
  const text = `${result} after ${Math.round(minutes)} min${texts.join('')}`
  if (kind !== 'casts-no-vote') return { isRight: result === 'completed', minutes, reached, text }
  fleet.halt()
  await fleet.run(8 * MINUTE)
  const isMoving = fleet.ms - seen.lastRiseMs < 3 * MINUTE
  return { isRight: result === 'halted' && isMoving, minutes, reached, text }
}
