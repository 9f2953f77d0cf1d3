import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import * as v from 'valibot'
import type { Durations } from './files.ts'

const durationsFile = 'build/test-durations.json'
/** One folder per run, so that running a flaky test again does not overwrite its failure. */
const logFolder = `build/test-logs/${new Date().toISOString().replaceAll(':', '')}`

export function readDurations(): Durations {
  try {
    const stored: unknown = JSON.parse(readFileSync(durationsFile, 'utf8'))
    return v.parse(v.record(v.string(), v.number()), stored)
  } catch {
    // Durations only affect the order of the files.
    return {}
  }
}

export function saveDurations(durations: Durations): void {
  write(durationsFile, JSON.stringify({ ...readDurations(), ...durations }, null, 2))
}

/** Saves the output of a failed file and returns the path of the log. */
export function saveLog(file: string, output: string): string {
  const path = `${logFolder}/${file.replaceAll(/[/ :]+/g, '-')}.log`
  write(path, output)
  return path
}

function write(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}
