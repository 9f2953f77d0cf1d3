import { writeFileSync } from 'node:fs'
import { encodeSamples, goldenFiles } from './core/records/goldens.ts'
import { refusals } from './core/records/invalid-vectors.ts'

/**
 * Regenerates fixtures/records from the record samples. Run it manually, and only after an
 * intentional format change listed in the changelog.
 */
for (const file of goldenFiles) write(file, encodeSamples(file))
write('refused', refusals())

function write(file: string, value: unknown): void {
  writeFileSync(`fixtures/records/${file}.json`, `${JSON.stringify(value, null, 2)}\n`)
}
