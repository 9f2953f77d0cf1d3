/**
 * Rewrites the JSON files of earlier versions in today's shape, which 0.33.0 reads too. Each function
 * keeps the fields that it does not know, and returns a text that needs no change, or is damaged, as it is.
 */
import * as json from '../records/json-format.ts'

type Fields = Readonly<Record<string, unknown>>

const fields = json.record(json.opaque)
const fieldsOf = (value: unknown): Fields | null => json.validate(fields, value)
const listOf = (value: unknown): readonly Fields[] | null =>
  json.validate(json.array(fields), value)

function edit(text: string, change: (file: Fields) => Fields | null): string {
  const file = json.parseOr(fields, text, () => null)
  const changed = file && change(file)
  return changed === null ? text : JSON.stringify({ ...file, ...changed })
}

/** Up to 0.31.0, only its words told the kind of a failure. */
export function migrateFailures(text: string): string {
  return edit(text, (file) => {
    const stored = listOf(file['failures']) ?? []
    const failures = stored.map((failure) => {
      const kind = 'kind' in failure ? null : failureKindOf(String(failure['message']))
      return kind === null ? failure : { ...failure, kind }
    })
    return failures.every((failure, index) => failure === stored[index]) ? null : { failures }
  })
}

function failureKindOf(message: string): string | null {
  // oxlint-disable-next-line messages/no-matching -- These are the words of released versions.
  if (message.startsWith('not healthy within')) return 'start-timeout'
  // oxlint-disable-next-line messages/no-matching -- These are the words of released versions.
  return message.endsWith('update the package and restart ota-node') ? 'old-launcher' : null
}

/**
 * Before 0.30.0, an analysis had one check of output, which also covered the lines that only mention
 * a failure. Up to 0.33.0, the first check had a copy of another's limits for dropped connections.
 * `attemptKey` differs between a node and the library.
 */
export function migrateAnalysis(text: string, attemptKey: 'record' | 'attempt'): string {
  return edit(text, (file) => {
    const attempt = fieldsOf(file[attemptKey])
    const analysis = fieldsOf(attempt?.['analysis'])
    const first = fieldsOf(analysis?.['output'])
    if (first === null) return null
    const others = listOf(analysis?.['otherOutputs'])
    const hasCopy = Boolean(first['held']) && others?.some(({ held }) => Boolean(held)) === true
    if (others !== null && !hasCopy) return null
    const output = hasCopy ? { ...first, held: null } : first
    const otherOutputs = others ?? [{ ...first, kind: 'words', held: null }]
    return { [attemptKey]: { ...attempt, analysis: { ...analysis, output, otherOutputs } } }
  })
}

/** Before 0.33.0, the library's `memory.json` only listed the releases that had failed. */
export function migrateLibraryMemory(text: string): string {
  return edit(text, (file) => {
    if ('quarantine' in file) return null
    const trial = fieldsOf(file['trial'])
    const quarantine = (json.validate(json.array(json.string), file['failed']) ?? []).map(
      (release) => {
        const { tries = 1, resume = 0 } = trial?.['release'] === release ? trial : {}
        return { release, tries: Math.max(1, Number(tries)), nextMs: null, active: true, resume }
      }
    )
    return { quarantine }
  })
}
