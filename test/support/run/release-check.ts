/** The steps of the check before a release, and the record of those that have passed. */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { appendFileSync, existsSync, lstatSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { optInCommands, type Command } from './commands.ts'
import type { TestResult } from './tap.ts'
import { isSlow } from './times.ts'

/** The opt-in suites whose cases come from seeds or from earlier releases. */
const names: ReadonlySet<string> = new Set(
  'trust artifact wire siege outages histories readings mutants chaos faults compat seeded'.split(
    ' '
  )
)

export interface Steps {
  readonly files: readonly string[]
  readonly commands: readonly Command[]
}

/** The suites `slow` and `long` count file by file, so that a stopped run loses little. */
export function releaseSteps(testFiles: readonly string[]): Steps {
  return {
    files: testFiles.filter((file) => isSlow(file) || file.includes('/long/')),
    commands: optInCommands('full').filter(({ line }) => names.has(line.split(' ')[0] ?? ''))
  }
}

/** A digest of the files that git does not ignore, whether committed or not. */
function fingerprint(root: string, isIncluded: (path: string) => boolean): string {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard']
  const listed = execFileSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: 2 ** 26 })
  const hash = createHash('sha256')
  for (const path of [...new Set(listed.split('\0'))].toSorted().filter(isIncluded)) {
    if (lstatSync(join(root, path), { throwIfNoEntry: false })?.isFile() !== true) continue
    const bytes = readFileSync(join(root, path))
    hash.update(`${path}\0${bytes.byteLength}\0`).update(bytes)
  }
  return hash.digest('hex')
}

/** Which steps have passed on the code as it is now. */
export class PassRecord {
  readonly #root: string
  readonly #file: string
  readonly #code: string
  /** Only the tests of the manual read its pages. */
  readonly #codeAndPages: string

  constructor(root: string) {
    this.#root = root
    this.#file = join(root, 'build/release-check.log')
    this.#code = this.#currentCode()
    this.#codeAndPages = fingerprint(root, () => true)
  }

  /** The latest run of a step decides. */
  hasPassed(step: string): boolean {
    const lines = existsSync(this.#file) ? readFileSync(this.#file, 'utf8').split('\n') : []
    const prefix = this.#prefixOf(step)
    return lines.findLast((line) => line.startsWith(prefix)) === `${prefix}passed`
  }

  /** A skip is no pass. Neither is a run during which the code has changed. */
  add(step: string, results: readonly TestResult[]): void {
    if (this.#currentCode() !== this.#code) return
    const hasPassed = results.length > 0 && results.every(({ status }) => status === 'passed')
    mkdirSync(dirname(this.#file), { recursive: true })
    appendFileSync(this.#file, `${this.#prefixOf(step)}${hasPassed ? 'passed' : 'open'}\n`)
  }

  #currentCode(): string {
    return fingerprint(this.#root, (path) => !path.endsWith('.md'))
  }

  #prefixOf(step: string): string {
    return `${step.includes('/docs/') ? this.#codeAndPages : this.#code}\t${step}\t`
  }
}
