/**
 * Members open every release and their channels' variables, and a removed party opens none that was published without a warning
 * after its removal. `--seed N` plays other histories, and `TEST_HISTORIES` sets their number.
 */
import test, { type TestContext } from 'brittle'
import { errorMessage } from '../../lib/core/base/errors.ts'
import { AccessHistory } from '../support/core/access-history.ts'
import { useFastKeyDerivation } from '../support/cli/in-process-cli.ts'
import { PrivateTeam } from '../support/cli/private-team.ts'
import { firstSeeds, playsAllSeeds } from '../support/seeds.ts'

useFastKeyDerivation()

const first = Number(process.env['TEST_SEED'] ?? 1)
const count = Number(process.env['TEST_HISTORIES'] ?? 3)
const isSample = first === 1 && process.env['TEST_HISTORIES'] === undefined
const timeout = 120_000

/** Returns the situations that the histories have reached. */
async function playAll(t: TestContext, seeds: readonly number[]): Promise<ReadonlySet<string>> {
  const reached = new Set<string>()
  for (const seed of seeds) {
    const history = new AccessHistory(await PrivateTeam.create(t), seed)
    const violation = await history.play(14).then(() => null, errorMessage)
    t.is(
      violation,
      null,
      `seed ${seed}: ${violation === null ? [...history.reached].join(', ') : history.log.join('\n')}`
    )
    for (const name of history.reached) reached.add(name)
  }
  return reached
}

test('in a fixed sample of histories, only members read', { timeout: 3 * timeout }, async (t) => {
  const reached = await playAll(t, firstSeeds(1, [1, 2, 3]))
  if (playsAllSeeds) t.is(reached.size, 14, [...reached].join(', '))
})

if (!isSample) {
  test('in random histories, only members read', { timeout: count * timeout }, async (t) => {
    await playAll(
      t,
      Array.from({ length: count }, (_, index) => first * count + index)
    )
  })
}
