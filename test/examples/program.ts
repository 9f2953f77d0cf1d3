import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { TestContext } from 'brittle'
import { distPath } from '../tools/paths.ts'

/** An example as its user runs it, gone after the test. */
export interface Program {
  /** Everything it printed so far. */
  readonly output: () => string
  /** Settles once it has printed `part`; rejects when it ends before. */
  readonly prints: (part: string) => Promise<void>
}

/** Puts `fixtures/examples/NAME` into `folder`, with the compiled library and these packages. */
export function install(folder: string, name: string, packages: readonly string[] = []): void {
  const library = join(folder, 'node_modules', 'upswell')
  mkdirSync(library, { recursive: true })
  const built = distPath('lib/index.js')
  writeFileSync(join(library, 'package.json'), '{"type":"module","exports":"./index.js"}')
  writeFileSync(join(library, 'index.js'), `export * from ${JSON.stringify(built)}\n`)
  for (const one of packages) {
    symlinkSync(resolve('node_modules', one), join(folder, 'node_modules', one))
  }
  writeFileSync(join(folder, 'package.json'), '{"type":"module"}')
  cpSync(`fixtures/examples/${name}`, folder, { recursive: true })
}

/** Starts `node main.js ARGS` in `folder`. */
export function start(
  t: TestContext,
  folder: string,
  { args, env }: { readonly args: readonly string[]; readonly env: NodeJS.ProcessEnv }
): Program {
  const child = spawn(process.execPath, ['main.js', ...args], {
    cwd: folder,
    env: { ...process.env, ...env }
  })
  let output = ''
  const heard = new Set<() => void>()
  const keep = (data: Buffer): void => {
    output += data.toString()
    for (const look of heard) look()
  }
  child.stdout.on('data', keep)
  child.stderr.on('data', keep)
  const ended = once(child, 'close')
  t.teardown(
    async () => {
      child.kill('SIGTERM')
      await ended
    },
    { order: -1 }
  )
  const prints = async (part: string): Promise<void> => {
    await new Promise<void>((done, fail) => {
      const look = (): void => {
        if (!output.includes(part)) return
        heard.delete(look)
        done()
      }
      heard.add(look)
      look()
      void ended.then(() => fail(new Error(`it ended without "${part}":\n${output}`)))
    })
  }
  return { output: () => output, prints }
}
