import { execFileSync } from 'node:child_process'
import { chmod, mkdir, mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pLimit from 'p-limit'
import { removeTree } from '../../support/remove-tree.ts'

export interface CaseContext {
  /** Shared by all cases. */
  readonly root: string
  readonly folder: string
  readonly signal: AbortSignal
  readonly log: (text: string) => void
}

export interface Case {
  readonly name: string
  run(context: CaseContext): Promise<void>
}

export const matrixFlags = {
  concurrency: { type: 'string', default: '2' },
  keep: { type: 'boolean', default: false }
} as const

export function usageError(message: string): never {
  process.stderr.write(`error: ${message}\n`)
  process.exit(2)
}

/** Parses a comma-separated selection. */
export function select(list: string, known: readonly string[]): readonly string[] {
  const names = [...new Set(list.split(','))]
  const unknown = names.find((name) => !known.includes(name))
  if (unknown !== undefined) usageError(`"${unknown}" is not one of ${known.join(', ')}`)
  return names
}

/** Runs the cases and sets the exit code. Their files are kept if one fails. */
export async function runMatrix(
  cases: readonly Case[],
  flags: { readonly concurrency: string; readonly keep: boolean }
): Promise<void> {
  if (!/^[1-9]\d*$/.test(flags.concurrency)) usageError('--concurrency must be a positive integer')
  // Cases run commands as other users.
  process.umask(0o022)
  const root = await mkdtemp(join(tmpdir(), 'upswell-'))
  await chmod(root, 0o755)
  process.stdout.write(`working in ${root}\n`)
  const abort = new AbortController()
  for (const name of ['SIGINT', 'SIGTERM']) process.on(name, () => abort.abort())
  const limit = pLimit(Number(flags.concurrency))
  const results = await limit.map(cases, (item) => runCase(item, root, abort.signal))
  const failed = results.filter((passed) => !passed).length
  if (failed > 0 || flags.keep) process.stdout.write(`kept ${root}\n`)
  else {
    // Installed releases are read-only.
    execFileSync('chmod', ['-R', 'u+rwX', root])
    removeTree(root)
  }
  process.stdout.write(`${cases.length - failed} passed, ${failed} failed\n`)
  process.exitCode = failed === 0 ? 0 : 1
}

async function runCase(testCase: Case, root: string, signal: AbortSignal): Promise<boolean> {
  const startMs = performance.now()
  const log = (text: string): void => {
    const seconds = Math.round((performance.now() - startMs) / 1_000)
    process.stdout.write(`${testCase.name} [${seconds} s] ${text}\n`)
  }
  try {
    signal.throwIfAborted()
    const folder = join(root, testCase.name)
    await mkdir(folder)
    await testCase.run({ root, folder, signal, log })
    log('PASS')
    return true
  } catch (error) {
    log(`FAIL ${String(error)}`)
    return false
  }
}
