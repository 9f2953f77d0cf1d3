/** Faults in the times that the review and the status name. */
import type { Mutant } from './mutant.ts'

const estimate = 'publisher/estimate/steps.js'

export const estimateMutants: Readonly<Record<string, Mutant>> = {
  'estimate-blocks': {
    description: 'an estimate leaves out the wait for blocks',
    edits: [[estimate, 'riseWaitMs(pace, ageMs, settings)', '0']],
    search: 'estimates'
  },
  'estimate-readings': {
    description: 'an estimate assumes that a program records a reading in every window',
    edits: [[estimate, 'Math.max(1, readingGapMs / windowMs)', '1']],
    search: 'estimates'
  },
  'estimate-handover': {
    description: 'an estimate leaves out the start of the app',
    edits: [[estimate, 'durationMs: durationMs + handoverMs', 'durationMs']],
    search: 'estimates'
  }
}
