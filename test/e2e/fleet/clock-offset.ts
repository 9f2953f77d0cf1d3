import { readFileSync } from 'node:fs'

/**
 * Preload with `--import` to advance both clocks by the milliseconds in the file named by
 * `OTA_TEST_AHEAD`. The file is read on every call.
 */
const file = process.env['OTA_TEST_AHEAD'] ?? ''

function offsetMs(): number {
  try {
    return Number(readFileSync(file, 'utf8'))
  } catch {
    return 0
  }
}

for (const clock of [Date, performance]) {
  const now = clock.now.bind(clock)
  clock.now = (): number => now() + offsetMs()
}
