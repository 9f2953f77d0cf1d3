/** Faults that let two versions write the same files. */
import type { Mutant } from './mutant.ts'

const forms = 'core/records/ota-json/editor-forms.js'

export const dataMutants: Readonly<Record<string, Mutant>> = {
  'data-writes-unseen': {
    description: 'a node does not notice that the app writes to its state folder',
    edits: [['host/deploy/state/file-survey.js', 'return mtimeMs > startMs ||', 'return false &&']],
    search: 'orders'
  },
  'data-overlaps': {
    description: 'the short form chooses an overlap, and passes it off as chosen by the author',
    edits: [
      [forms, 'return { class: kind, [defaultClassKey]: kind }', "return { class: 'overlap' }"]
    ],
    search: 'orders'
  }
}
