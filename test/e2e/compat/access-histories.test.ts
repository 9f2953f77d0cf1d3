/**
 * Released nodes and current ones agree on the members, whichever enrol keys are removed or
 * replaced. `--seed N` plays other histories, and `TEST_HISTORIES` sets their number.
 */
import test from 'brittle'
import { errorMessage } from '../../../lib/core/base/errors.ts'
import { useFastKeyDerivation } from '../../support/cli/in-process-cli.ts'
import { PrivateTeam } from '../../support/cli/private-team.ts'
import { AccessHistory } from '../../support/core/access-history.ts'
import { currentCode, type NodeCode } from '../../support/core/access-nodes.ts'
import { load, released, lastRelease } from './builds.ts'

useFastKeyDerivation()

const count = Number(process.env['TEST_HISTORIES'] ?? 1)
const first = Number(process.env['TEST_SEED'] ?? 1) * count

test('old and new nodes keep every revocation', { timeout: (count + 4) * 120_000 }, async (t) => {
  const build = await released(lastRelease)
  const modules = [
    'authority/authority',
    'trust/queries/state-digest',
    'trust/membership',
    'trust/private/variable-values'
  ]
  const loaded = await Promise.all(modules.map((path) => load<Partial<NodeCode>>(build, path)))
  const old = Object.assign({ name: 'old' }, ...loaded) as NodeCode
  let outlasting = 0
  for (let seed = first; seed < first + count; seed++) {
    const history = new AccessHistory(await PrivateTeam.create(t), seed, [old, currentCode])
    const violation = await history.play(14).then(() => null, errorMessage)
    t.is(violation, null, `seed ${seed}${violation === null ? '' : `\n${history.log.join('\n')}`}`)
    if (history.reached.has('a revocation outlasts its key')) outlasting++
  }
  t.ok(outlasting > 0, `a revocation outlasts its key in ${outlasting} of ${count} histories`)
})
