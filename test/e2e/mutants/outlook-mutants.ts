/** Faults in the outlook of a rollout, one or more for each rule of `outlook-checker.ts`. */
import type { Mutant } from './mutant.ts'

const problems = 'core/problems'

const mutant = (description: string, ...edits: Mutant['edits']): Mutant => ({
  description,
  edits,
  search: 'words'
})

export const outlookMutants: Readonly<Record<string, Mutant>> = {
  'outlook-after-warning': mutant('a warning comes before the outlook', [
    'cli/shared/problem-rows.js',
    'firstWarning < 0 ? rows.length : firstWarning',
    'rows.length'
  ]),
  'pause-goes-on': mutant('a paused rollout is said to go on by itself', [
    `${problems}/outlook.js`,
    "waitOfKind(view.waits, 'pause')",
    'false'
  ]),
  'held-canary-goes-on': mutant('the outlook ignores that an operator holds the canary back', [
    `${problems}/outlook-waits.js`,
    'held.length === count',
    'false'
  ]),
  'canary-needs-person': mutant('a canary that is still measuring is said to need a person', [
    `${problems}/outlook.js`,
    "facts.state === 'stalled'",
    "(facts.state === 'stalled' || facts.view.canaries > facts.view.good)"
  ]),
  'resume-recommended': mutant('resume is recommended for a release that has measured worse', [
    `${problems}/outlook.js`,
    'isRisky ?',
    'false ?'
  ]),
  'unpassed-widened': mutant('widen --all is recommended for a release that has not passed', [
    `${problems}/remedies.js`,
    '(channel.rollout?.passes ?? 0) > 0',
    'true'
  ])
}
