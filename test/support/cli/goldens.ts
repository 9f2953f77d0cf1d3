import { readFileSync } from 'node:fs'

export interface JsonGolden {
  readonly name: string
  readonly hex: string
  readonly record?: string
  readonly code?: string
}

/** Reads the golden encodings in fixtures/records. */
export function readJsonGoldens(file: 'statements' | 'refused'): readonly JsonGolden[] {
  return JSON.parse(readFileSync(`fixtures/records/${file}.json`, 'utf8')) as readonly JsonGolden[]
}
