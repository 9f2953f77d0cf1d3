import { spawn, type ChildProcess, type StdioOptions } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { stop } from '../../demo/processes.ts'
import { outputOf } from '../../support/child-output.ts'

interface ShellOptions {
  /** The working directory and `HOME`. */
  readonly folder: string
  /** The folder with the installed commands. */
  readonly bin: string
  readonly node?: string
  readonly account?: { readonly uid: number; readonly gid: number } | undefined
  readonly signal: AbortSignal
}

/** One line of `--json` output. */
export interface JsonLine {
  readonly tag: string
  readonly data: Readonly<Record<string, unknown>>
}

export class CommandError extends Error {
  readonly exitCode: number | null

  constructor(command: string, { exitCode, signalCode }: ChildProcess, output: string) {
    super(`${command} exited with ${exitCode ?? signalCode}\n${output}`)
    this.exitCode = exitCode
  }
}

/** Runs installed commands as one user, with a clean environment. */
export class Shell {
  readonly folder: string
  readonly signal: AbortSignal
  readonly #options: ShellOptions
  readonly #children: ChildProcess[] = []

  constructor(options: ShellOptions) {
    this.folder = options.folder
    this.signal = options.signal
    this.#options = options
    writeFileSync(join(this.folder, 'passphrase'), 'a test passphrase\n')
  }

  /** Runs a command with `--json`; rejects unless it exits with 0. */
  async run(command: string, ...args: readonly string[]): Promise<readonly JsonLine[]> {
    const passphrase = openSync(join(this.folder, 'passphrase'), 'r')
    const child = this.#spawn(command, [...args, '--json'], ['ignore', 'pipe', 'pipe', passphrase])
    closeSync(passphrase)
    const { stdout, stderr } = await outputOf(child, { signal: this.signal })
    if (child.exitCode !== 0)
      throw new CommandError([command, ...args].join(' '), child, stdout + stderr)
    return (stdout.match(/.+/g) ?? []).map((line) => JSON.parse(line) as JsonLine)
  }

  /** Runs an `ota-publish` command that needs the signing key. */
  async withKey(...args: readonly string[]): Promise<readonly JsonLine[]> {
    return await this.run('ota-publish', ...args, '--yes', '--passphrase-fd', '3')
  }

  /** Creates a network with one signer, and the file `fleet.invite`. */
  async createNetwork({ slots = 3, isPrivate = false } = {}): Promise<void> {
    await this.withKey(
      'init',
      '--name',
      'fleet',
      '--solo',
      '--memory',
      '64MiB',
      ...(isPrivate ? ['--private'] : [])
    )
    await this.withKey(
      'invite',
      '--slots',
      `${slots}`,
      '-o',
      'fleet.invite',
      ...(isPrivate ? ['--alone'] : [])
    )
  }

  /** Starts a command that runs until `close`, with its output in `NAME.log`. */
  async start(name: string, command: string, ...args: readonly string[]): Promise<ChildProcess> {
    const log = openSync(join(this.folder, `${name}.log`), 'a')
    const child = this.#spawn(command, args, ['ignore', log, log])
    closeSync(log)
    await once(child, 'spawn')
    return child
  }

  async close(): Promise<void> {
    await Promise.all(this.#children.map((child) => stop(child, 60_000)))
  }

  #spawn(command: string, args: readonly string[], stdio: StdioOptions): ChildProcess {
    this.signal.throwIfAborted()
    const { folder, bin, node = process.execPath, account } = this.#options
    const env = { HOME: folder, PATH: `${bin}:${dirname(node)}:/usr/local/bin:/usr/bin:/bin` }
    const child = spawn(command, args, { cwd: folder, env, stdio, ...account })
    this.#children.push(child)
    return child
  }
}
