/** One operator's settings must not keep a release from the other nodes. */
import test from 'brittle'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { playInputs } from '../../support/histories/inputs/input-world.ts'

test(
  'a small plan completes without a member that wants more attestations',
  { timeout: 5 * MINUTE },
  async (t) => {
    const target = { on: 'member', pick: 0, canary: false, choice: 0 } as const
    const { violation, trace } = await playInputs({
      seed: 10,
      servers: 3,
      followers: 1,
      hasSeeder: false,
      traffic: 10,
      isStaged: false,
      steps: [
        { tag: 'input', event: 'required attestations', ...target, undoMs: null, afterMs: 0 },
        { tag: 'release', quality: 'good', via: 'laptop', startMs: SECOND, afterMs: MINUTE }
      ]
    })
    const text = trace.join('\n')
    t.is(violation, null)
    t.is(text.match(/server-\d+ starts 2/g)?.length, 2, 'the member keeps its version')
    t.ok(/follower-\d+ starts 2/.test(text))
  }
)
