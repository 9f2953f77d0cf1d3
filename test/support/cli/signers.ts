/** Runs `ota-publish` as a script would, and as real processes where a test needs them. */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import pLimit from 'p-limit'
import { binPath } from '../paths.ts'
import { cacheDerivedKeys } from '../key-cache.ts'
import {
  runInProcess,
  type PublishCliResult,
  type Line,
  SignerGroup,
  jsonLines
} from './in-process-cli.ts'
import { outputOf } from '../child-output.ts'

const bin = binPath('ota-publish')

/** A quarter of the default key derivation cost, which is enough for test keys. */
const lowMemory = ['--memory', '64MiB']

/** In-process commands take turns, because they share the working directory. */
const exclusive = pLimit(1)

/** A long-running command. `stop` returns its exit code. */
export interface Running {
  readonly line: Line
  readonly stop: () => Promise<number | null>
}

/** Signers without a terminal, whose homes are found through the XDG variables. */
export class Signers extends SignerGroup {
  readonly #alwaysSpawn: boolean

  /** `alwaysSpawn` starts a process for every command. */
  constructor(folder: string, { alwaysSpawn = false } = {}) {
    super(folder)
    this.#alwaysSpawn = alwaysSpawn
    cacheDerivedKeys()
  }

  /**
   * Runs `ota-publish` as a signer without a terminal, and with the passphrase on descriptor 3. By
   * default it runs in this process, because starting the program costs more than most commands do.
   */
  async run(label: string, ...args: readonly string[]): Promise<PublishCliResult> {
    if (this.#alwaysSpawn) return await this.#runSpawned(label, args)
    return await exclusive(() => this.#runInProcess(label, args))
  }

  async #runSpawned(label: string, args: readonly string[]): Promise<PublishCliResult> {
    const output = await outputOf(this.#spawn(label, args), { passphrase: passphraseOf(label) })
    return { ...output, lines: jsonLines(output.stdout) }
  }

  /** Starts a command that runs until it is stopped; resolves with its first JSON line of `tag`. */
  async start(label: string, tag: string, ...args: readonly string[]): Promise<Running> {
    const child = this.#spawn(label, [...args, '--json'])
    const ended = once(child, 'close')
    let stdout = ''
    const line = await new Promise<Line>((resolve, reject) => {
      child.stdout?.on('data', (part) => {
        stdout += String(part)
        const found = jsonLines(stdout.slice(0, stdout.lastIndexOf('\n') + 1)).find(
          (entry) => entry.tag === tag
        )
        if (found !== undefined) resolve(found)
      })
      ended.then(() => reject(new Error(`${args.join(' ')} ended: ${stdout}`)), reject)
    })
    const stop = async (): Promise<number | null> => {
      child.kill('SIGTERM')
      const [exit] = (await ended) as [number | null]
      return exit
    }
    return { line, stop }
  }

  #env(label: string): NodeJS.ProcessEnv {
    const home = join(this.folder, `home-${label}`)
    return {
      PATH: process.env['PATH'],
      XDG_CONFIG_HOME: join(home, 'config'),
      XDG_STATE_HOME: join(home, 'state')
    }
  }

  #spawn(label: string, args: readonly string[]): ChildProcess {
    return spawn(process.execPath, [bin, ...args], {
      cwd: this.folder,
      env: this.#env(label),
      stdio: ['ignore', 'pipe', 'pipe', 'pipe']
    })
  }

  async #runInProcess(label: string, args: readonly string[]): Promise<PublishCliResult> {
    const file = this.file(`${label}.passphrase`)
    writeFileSync(file, passphraseOf(label))
    const fd = openSync(file, 'r')
    const argv = args.map((arg, at) => (args[at - 1] === '--passphrase-fd' ? String(fd) : arg))
    const cwd = process.cwd()
    process.chdir(this.folder)
    try {
      return await runInProcess(argv, { env: this.#env(label), passphrase: null })
    } finally {
      process.chdir(cwd)
      closeSync(fd)
    }
  }

  /** Creates a 2-of-3 network, committed by `a`, and returns its join string. */
  async createNetwork(): Promise<string> {
    await Promise.all(['a', 'b', 'c'].map(async (label) => await this.newKey(label)))
    const cards = ['a', 'b', 'c'].flatMap((label) => ['--card', `${label}.card`])
    const roles = ['--root', '2', '--release', '2', '--enroller', 'a.card']
    await this.must('a', 'init', '--name', 'demo', ...cards, ...roles, '-o', 't1.req')
    const answers = ['a', 'b', 'c'].map((label) => `t1.${label}.sig`)
    const signing = ['a', 'b', 'c'].map(async (label) => {
      await this.sign(label, 't1.req', `t1.${label}.sig`)
    })
    await Promise.all(signing)
    const { join: text } = await this.must('a', 'commit', 't1.req', ...answers)
    return String(text)
  }

  /** Creates a network with one key in every role. */
  async createSoloNetwork(label: string): Promise<string> {
    const solo = ['init', '--name', 'demo', '--solo', ...lowMemory, '--passphrase-fd', '3']
    const { join: text } = await this.must(label, ...solo)
    return String(text)
  }

  async newKey(label: string): Promise<void> {
    await this.must(label, 'keys', 'new', '--label', label, ...lowMemory, '--passphrase-fd', '3')
  }

  async sign(label: string, request: string, answer: string, ...flags: string[]): Promise<void> {
    await this.must(label, 'sign', request, '--passphrase-fd', '3', '-o', answer, ...flags)
  }

  /** Packs `build`, proposes it as `a` and returns the release id. */
  async propose(request: string, ...flags: readonly string[]): Promise<string> {
    await this.must('a', 'pack', 'build', '-o', 'app.pack')
    const kind = ['--channel', 'stable', '--kind', 'code']
    const { release } = await this.must(
      'a',
      'propose',
      'app.pack',
      ...kind,
      '-o',
      request,
      ...flags
    )
    return String(release)
  }
}

function passphraseOf(label: string): string {
  return `pass phrase of ${label}\n`
}
