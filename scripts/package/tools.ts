import { spawnSync } from 'node:child_process'

/** A failure that is reported without a stack trace. */
export class PackageError extends Error {}

export const condaFlags = ['--quiet', '--yes', '--override-channels', '--channel', 'conda-forge']

export function hasMicromamba(): boolean {
  return spawnSync('micromamba', ['--version']).status === 0
}

const startMs = performance.now()

/** Says which step begins. Some take minutes. */
export function reportStep(text: string): void {
  process.stderr.write(`${Math.round((performance.now() - startMs) / 1_000)} s: ${text}\n`)
}

/** Runs a program and returns its output. */
export function run(program: string, args: readonly string[], cwd?: string): string {
  const env = { ...process.env, LC_ALL: 'C' }
  const ended = spawnSync(program, args, { cwd, env, encoding: 'utf8', maxBuffer: 1 << 28 })
  if (ended.error !== undefined) {
    throw new PackageError(`${program} cannot be run; see scripts/package/README.md`, {
      cause: ended.error
    })
  }
  if (ended.status === 0) return ended.stdout
  throw new PackageError(`${program} ${args.join(' ')} failed:\n${ended.stderr.trim()}`)
}
