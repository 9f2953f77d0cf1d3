import { mkdirSync, writeFileSync } from 'node:fs'

/** One folder per run, so that running a flaky test again does not overwrite its failure. */
const logFolder = `build/test-logs/${new Date().toISOString().replaceAll(':', '')}`

/** Saves the output of a failed file and returns the path of the log. */
export function saveLog(file: string, output: string): string {
  const path = `${logFolder}/${file.replaceAll(/[/ :]+/g, '-')}.log`
  mkdirSync(logFolder, { recursive: true })
  writeFileSync(path, output)
  return path
}
