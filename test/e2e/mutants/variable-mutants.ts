/** Faults that let a verdict on variables change, or let a bad value pass. */
import type { Mutant } from './mutant.ts'

const controller = 'daemon/node/variables-controller.js'
const trial = 'core/variables/advance-trial.js'
const confirmation = 'publisher/variables/draft-confirmation.js'

export const variableMutants: Readonly<Record<string, Mutant>> = {
  'variables-analysis': {
    description: 'values pass whatever the analysis finds',
    edits: [[controller, 'analysis: outcome', "analysis: 'passed'"]],
    search: 'variables'
  },
  'variables-outage': {
    description: 'an outage during their trial refuses good values',
    edits: [
      [trial, 'const hasFailed = hadFailed ||', 'const hasFailed = false && hadFailed; void 0 ||']
    ],
    search: 'variables-in-outage'
  },
  'variables-late': {
    description: 'values come into force after an outage of any length',
    edits: [[trial, 'outageMs: 5 * MINUTE', 'outageMs: Infinity']],
    search: 'variables-in-outage'
  },
  'variables-block-fix': {
    description: 'values that wait for an outage to end delay a later change',
    edits: [[trial, 'isLasting = isAwaited ||', 'isLasting =']],
    search: 'variables-in-outage'
  },
  'variables-standby': {
    description: 'the process with the old values stays on standby after the verdict',
    edits: [[controller, 'hasStandby: op !== null && isSettingsHandover(op)', 'hasStandby: false']],
    search: 'variables'
  },
  'variables-lapsed': {
    description: 'a server drops a change whose signer was removed by an outdated home',
    edits: [[controller, '[...changes, ...kept]', '[...changes]']],
    search: 'variables'
  },
  'variables-unsigned': {
    description: 'a confirmation states no verdict',
    edits: [[confirmation, 'changeRefBytes), verdict }', "changeRefBytes), verdict: 'open' }"]],
    search: 'variables'
  },
  'variables-removed-signer': {
    description: 'a trust does not keep the changes of the signers that it removes',
    edits: [['publisher/drafts/kept-revocations.js', 'isNewEpoch ? []', 'true ? []']],
    search: 'variables'
  },
  'variables-rival': {
    description: 'a simultaneous change overrides a confirmed one',
    edits: [['core/trust/state/variable-changes.js', 'changes.filter(overridesConfirmed)', '[]']],
    search: 'variables'
  }
}
