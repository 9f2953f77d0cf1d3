import { readFileSync } from 'node:fs'

/**
 * Preload with `--import` to advance Date.now() by the milliseconds in the file named by
 * `OTA_TEST_AHEAD`. The file is read on every call.
 */
const file = process.env['OTA_TEST_AHEAD'] ?? ''
const now = Date.now.bind(Date)

Date.now = (): number => {
  try {
    return now() + Number(readFileSync(file, 'utf8'))
  } catch {
    return now()
  }
}
