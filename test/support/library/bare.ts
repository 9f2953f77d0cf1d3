/** Runs programs that import the package on the real Bare runtime. */
import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'brittle'
import { repoRoot } from '../paths.ts'
import { skipTest } from '../skip.ts'

export const bare = join(repoRoot, 'build/bare')

export function skipWithoutBare(t: TestContext): boolean {
  if (!existsSync(bare)) skipTest(t, 'needs Bare: run scripts/install-bare.sh')
  return !existsSync(bare)
}

/** A project that has installed this checkout and the packages `others`. */
export async function bareProject(t: TestContext, ...others: string[]): Promise<string> {
  const project = await t.tmp()
  mkdirSync(join(project, 'node_modules'))
  symlinkSync(repoRoot, join(project, 'node_modules/upswell'))
  for (const name of others)
    symlinkSync(join(repoRoot, 'node_modules', name), join(project, 'node_modules', name))
  return project
}

export interface Ended {
  /** The lines of stdout. */
  readonly lines: readonly string[]
  readonly stderr: string
  readonly end: number | string
}

let scripts = 0

/** Runs `source` as a module of `project`, or as CommonJS if it calls `require`. */
export async function runScript(project: string, source: string, runtime = bare): Promise<Ended> {
  scripts += 1
  const path = join(project, `${scripts}.${source.includes('require(') ? 'cjs' : 'mjs'}`)
  writeFileSync(path, source)
  return await new Promise((resolve) => {
    const options = { cwd: project, timeout: 100_000, maxBuffer: 2 ** 26 }
    execFile(runtime, [path], options, (error, stdout, stderr) => {
      const end = error?.signal ?? error?.code ?? 0
      resolve({ lines: stdout.split('\n').filter(Boolean), stderr, end })
    })
  })
}
