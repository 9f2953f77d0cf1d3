/** Installs and runs the example programs. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { TestContext } from 'brittle'
import { distPath } from '../../support/paths.ts'

/** A running example, stopped at teardown. */
export interface ExampleProcess {
  /** Everything it printed so far. */
  readonly output: () => string
  /** Resolves once the output contains `part`. Rejects if the process exits first. */
  readonly prints: (part: string) => Promise<void>
}

/** Puts `fixtures/examples/NAME` into `folder`, with the compiled library and these packages. */
export function installExample(
  folder: string,
  name: string,
  packages: readonly string[] = []
): void {
  const library = join(folder, 'node_modules', 'upswell')
  mkdirSync(library, { recursive: true })
  const built = distPath('lib/index.js')
  writeFileSync(join(library, 'package.json'), '{"type":"module","exports":"./index.js"}')
  writeFileSync(join(library, 'index.js'), `export * from ${JSON.stringify(built)}\n`)
  for (const dependency of packages) {
    symlinkSync(resolve('node_modules', dependency), join(folder, 'node_modules', dependency))
  }
  writeFileSync(join(folder, 'package.json'), '{"type":"module"}')
  cpSync(`fixtures/examples/${name}`, folder, { recursive: true })
}

/** Starts `node main.js ARGS` in `folder`. */
export function startExample(
  t: TestContext,
  folder: string,
  { args, env }: { readonly args: readonly string[]; readonly env: NodeJS.ProcessEnv }
): ExampleProcess {
  const child = spawn(process.execPath, ['main.js', ...args], {
    cwd: folder,
    env: { ...process.env, ...env }
  })
  let output = ''
  const waiters = new Set<() => void>()
  const onData = (data: Buffer): void => {
    output += data.toString()
    for (const check of waiters) check()
  }
  child.stdout.on('data', onData)
  child.stderr.on('data', onData)
  const closed = once(child, 'close')
  t.teardown(
    async () => {
      child.kill('SIGTERM')
      await closed
    },
    { order: -1 }
  )
  const prints = async (part: string): Promise<void> => {
    await new Promise<void>((done, fail) => {
      const check = (): void => {
        if (!output.includes(part)) return
        waiters.delete(check)
        done()
      }
      waiters.add(check)
      check()
      void closed.then(() => fail(new Error(`exited without printing "${part}":\n${output}`)))
    })
  }
  return { output: () => output, prints }
}
