/** Chosen histories with inputs. `npm run suite -- histories --inputs` plays random ones. */
import test from 'brittle'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import type { InputStep } from '../../support/histories/inputs/event.ts'
import type {
  InputHistory,
  InputHistoryStep
} from '../../support/histories/inputs/input-history.ts'
import { playInputs } from '../../support/histories/inputs/input-world.ts'

const timeout = 5 * MINUTE
const fleet = { seed: 3, servers: 2, hasSeeder: false, traffic: 10, isStaged: false }

function input(event: string, afterMs: number, fields: Partial<InputStep> = {}): InputHistoryStep {
  const target = { on: 'member', pick: 0, canary: false } as const
  return { tag: 'input', event, ...target, choice: 0, undoMs: null, afterMs, ...fields }
}

function release(quality: 'good' | 'crash', afterMs = 0): InputHistoryStep {
  return { tag: 'release', quality, via: 'laptop', startMs: SECOND, afterMs }
}

/** The trace of a history without a violation. */
async function traceOf(history: Partial<InputHistory> & Pick<InputHistory, 'steps'>) {
  const { violation, trace, reached } = await playInputs({ ...fleet, ...history })
  if (violation !== null) throw violation
  return { text: trace.join('\n'), reached }
}

test(
  'a follower that skips a crashing release for a moment never starts it',
  { timeout },
  async (t) => {
    const { text } = await traceOf({
      followers: 1,
      libraryUsers: ['follower'],
      steps: [
        release('crash'),
        input('skip', SECOND, { on: 'follower', undoMs: 2 * MINUTE }),
        { tag: 'heal', afterMs: 10 * MINUTE }
      ]
    })
    t.ok(text.includes('unskip 2'))
    t.alike([...new Set(text.match(/\w+(?=-\d+ starts 2)/g))], ['server'])
    t.ok(
      /follower-\d+ starts 3/.test(text) && /library-\d+ starts 3/.test(text),
      'both get the fix'
    )
  }
)

test(
  'operators who follow the hints reach their release, or learn why not',
  { timeout },
  async (t) => {
    const { text, reached } = await traceOf({
      servers: 3,
      hasSideChannels: true,
      steps: [input('channel', 0, { choice: 0.9 }), input('pin', 0, { pick: 0.4 }), release('good')]
    })
    t.ok(
      /server-2: apply 0\n(?:.*\n)*.*server-2 starts 0/.test(text),
      'a lower version needs apply'
    )
    t.ok(reached.has('a node says why it must not upgrade'))
  }
)

test('a plan that asks waits until an operator approves the release', { timeout }, async (t) => {
  const { text } = await traceOf({ steps: [input('plan that asks', 0)] })
  const [, before = ''] = /^([^]*?)server-\d+: apply 2\n/.exec(text) ?? []
  t.ok(before.includes('rollout 2 filling'), 'the rollout is open before the approval')
  t.absent(before.includes('starts 2'))
  t.ok(text.includes('2 completed'))
})

test(
  'a follower that restarts in an open stage still waits for members',
  { timeout },
  async (t) => {
    const { text } = await traceOf({
      seed: 234,
      servers: 5,
      isStaged: true,
      hasShadows: true,
      followers: 2,
      hasLiar: true,
      libraryUsers: ['member', 'follower'],
      migrates: true,
      steps: [
        {
          tag: 'release',
          quality: 'crash',
          via: 'laptop',
          startMs: 8 * SECOND,
          afterMs: 857 * SECOND
        },
        input('program records a metric', 111 * SECOND, { on: 'follower' }),
        { tag: 'heal', afterMs: 10 * MINUTE }
      ]
    })
    t.absent(text.includes('library-10 gets its turn for 2'))
    t.ok(text.includes('library-10 starts 3'), 'it gets the fix')
  }
)
