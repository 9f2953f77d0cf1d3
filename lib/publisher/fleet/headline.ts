/** The words and the colour of each state of a rollout, for every view, also that of a node. */
import type { Headline, HeadlineState, Tone } from './types.ts'

/** By state or delay: its name, its tone, and the words that follow the release's label. */
const states: Readonly<Record<string, readonly [HeadlineState, Tone, string]>> = {
  waiting: ['not started', 'busy', 'has not started'],
  shadow: ['testing', 'busy', 'is being tested in shadow runs'],
  installing: ['installing', 'busy', 'is being installed'],
  filling: ['rolling out', 'busy', 'is rolling out'],
  baking: ['observing', 'busy', 'is under observation'],
  planned: ['planned switch', 'busy', 'is ready for its planned switch'],
  retrying: ['retrying', 'warn', 'is being checked after a problem'],
  outage: ['outage', 'warn', 'is delayed by an outage'],
  hold: ['blocked', 'warn', 'is blocked'],
  stalled: ['stalled', 'warn', 'has stalled'],
  failing: ['failing', 'bad', 'is failing'],
  'pending-halt': ['halting', 'bad', 'is about to be halted'],
  halted: ['halted', 'bad', 'was halted'],
  failed: ['failed', 'bad', 'has failed'],
  rejected: ['rejected', 'bad', 'was rejected'],
  aborted: ['aborted', 'warn', 'was aborted by its signers'],
  completed: ['completed', 'good', 'is complete'],
  ended: ['replaced', 'muted', 'was replaced'],
  'no rollout': ['not started', 'muted', 'is not being rolled out']
}

/** The headline without a reason. `state` is a `RolloutState`, a delay, or the phase on a node. */
export function headlineOf(label: string, state: string): Headline {
  const [name, tone, words] = states[state] ?? ['unknown', 'muted', 'is in an unknown state']
  return { state: name, tone, reason: null, text: `${label} ${words}` }
}
