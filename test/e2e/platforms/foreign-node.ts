/** Runs scripts with a Node for another system, under Wine or QEMU. */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, closeSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { stop } from '../../demo/processes.ts'
import { waitFor } from '../../support/wait.ts'

export interface Emulator {
  /** The emulator and its arguments, ending with the Node binary. */
  readonly command: readonly [string, ...string[]]
  readonly env: Readonly<Record<string, string>>
  /** Spells an absolute path as that system does. */
  path(path: string): string
}

/** A process whose output goes to a file, because Node under Wine cannot use a Unix pipe. */
export interface ForeignProcess {
  readonly child: ChildProcess
  output(): string
}

const timeoutMs = 600_000
export const withKey = ['--yes', '--passphrase-fd', '0']

export async function until(what: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
  await waitFor(what, isDone, { timeoutMs, everyMs: 500 })
}

export class ForeignNode {
  readonly emulator: Emulator
  readonly #folder: string
  readonly #signal: AbortSignal
  readonly #children: ChildProcess[] = []

  /** `folder` is the working directory, and has the package in `node_modules`. */
  constructor(emulator: Emulator, folder: string, signal: AbortSignal) {
    this.emulator = emulator
    this.#folder = folder
    this.#signal = signal
    writeFileSync(join(folder, 'passphrase'), 'a test passphrase\n')
  }

  /** Starts Node with the passphrase on standard input. */
  start(...args: readonly string[]): ForeignProcess {
    this.#signal.throwIfAborted()
    const log = join(this.#folder, `process-${this.#children.length}.log`)
    appendFileSync(join(this.#folder, 'processes.log'), `${log}: ${args.join(' ')}\n`)
    const [input, output] = [openSync(join(this.#folder, 'passphrase'), 'r'), openSync(log, 'a')]
    const [program, ...before] = this.emulator.command
    const env = { PATH: process.env['PATH'], HOME: this.#folder, ...this.emulator.env }
    const options = { cwd: this.#folder, env }
    const child = spawn(program, [...before, ...args], {
      ...options,
      stdio: [input, output, output]
    })
    for (const fd of [input, output]) closeSync(fd)
    this.#children.push(child)
    return { child, output: () => readFileSync(log, 'utf8') }
  }

  /** Returns the output. Rejects unless the exit code is `expected`. */
  async run(args: readonly string[], expected = 0): Promise<string> {
    const started = this.start(...args)
    const { child } = started
    await once(child, 'exit', {
      signal: AbortSignal.any([this.#signal, AbortSignal.timeout(timeoutMs)])
    })
    if (child.exitCode === expected) return started.output()
    const end = child.exitCode ?? child.signalCode
    throw new Error(`${args.join(' ')} exited with ${end}\n${started.output()}`)
  }

  async publish(...args: readonly string[]): Promise<string> {
    return await this.run([bin('ota-publish'), ...args])
  }

  /** Starts a program and returns once its output matches `ready`. */
  async serve(ready: RegExp, ...args: readonly string[]): Promise<ForeignProcess> {
    const started = this.start(...args)
    await until(`${args.join(' ')} to print ${ready}`, () => {
      this.#signal.throwIfAborted()
      if (ready.test(started.output())) return true
      if (started.child.exitCode === null) return false
      throw new Error(`${args.join(' ')} exited\n${started.output()}`)
    })
    return started
  }

  async close(): Promise<void> {
    await Promise.all(this.#children.map((child) => stop(child, 10_000)))
  }
}

export function bin(name: 'ota-node' | 'ota-publish'): string {
  return `node_modules/upswell/dist/bin/${name}.js`
}
