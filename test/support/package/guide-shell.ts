import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { matchesOutput } from '../docs/markdown-examples.ts'
import { reservePort } from '../ports.ts'
import { waitFor } from '../wait.ts'

/** Generous enough for slow machines. */
const timeoutMs = 180_000

/** Runs a guide's commands in a project that has the package installed. */
export class GuideShell {
  readonly #project: string
  readonly #env: NodeJS.ProcessEnv
  readonly #ports: { readonly peers: number; readonly app: number }
  readonly #stops: (() => Promise<unknown>)[] = []

  private constructor(project: string, ports: { readonly peers: number; readonly app: number }) {
    this.#project = project
    this.#ports = ports
    const path = `${project}/node_modules/.bin:${process.env['PATH']}`
    this.#env = { PATH: path, HOME: project, NO_COLOR: '1' }
    writeFileSync(join(project, 'pass'), 'a pass phrase\n')
  }

  static async create(project: string): Promise<GuideShell> {
    const peers = await reservePort()
    return new GuideShell(project, { peers, app: await reservePort() })
  }

  /** Runs a command and returns its exit code and combined output. */
  run(command: string): { readonly exit: number | null; readonly output: string } {
    const options = {
      cwd: this.#project,
      env: this.#env,
      encoding: 'utf8',
      timeout: timeoutMs
    } as const
    const { stdout, stderr, status } = spawnSync(
      'bash',
      ['-ec', this.#substitute(command)],
      options
    )
    return { exit: status, output: stdout + stderr }
  }

  /** Repeats a command until its output matches, or throws on timeout. */
  async expectOutput(command: string, expected: string): Promise<void> {
    let output = ''
    const matches = async (): Promise<boolean> => {
      // Use fetch, so that curl is not required.
      const [, url] = /^curl (.*)/.exec(this.#substitute(command)) ?? []
      output = url === undefined ? this.run(command).output : await fetchText(url)
      return matchesOutput(output, expected)
    }
    const details = (): string => `it printed ${output}\n${this.#logs()}`
    await waitFor(command, matches, { timeoutMs, everyMs: 250, details })
  }

  /** Runs a shell block. A final long-running command is left in the background. */
  async runBlock(
    block: string
  ): Promise<{ readonly exit: number | null; readonly output: string }> {
    const { now, stays } = split(block)
    const done = this.run(nonInteractive(now))
    if (stays !== null && done.exit === 0) await this.#start(stays)
    return done
  }

  /** Stops the commands left in the background. */
  async close(): Promise<void> {
    await Promise.all(this.#stops.map((stop) => stop()))
  }

  async #start(command: string): Promise<void> {
    const line = this.#substitute(nonInteractive(command))
    const [program = ''] = line.split(' ')
    const options = { cwd: this.#project, env: this.#env, stdio: 'ignore' } as const
    const child = spawn('bash', ['-c', `exec ${line} >${program}.log 2>&1`], options)
    const exited = once(child, 'exit')
    // brittle exits without running teardowns when a test throws.
    process.once('exit', () => child.kill())
    this.#stops.push(() => {
      child.kill()
      return exited
    })
    if (program !== 'ota-publish') return
    const polling = { timeoutMs, everyMs: 250, details: () => this.#logs() }
    await waitFor('the seeder', () => this.#read(program).includes('seeding at'), polling)
  }

  /** Drops `npx` and substitutes free ports, also for the one that a short ota.json implies. */
  #substitute(text: string): string {
    return text
      .replaceAll('npx ', '')
      .replace(/^ {2}"health": "\/"$/m, '$&, "listen": "127.0.0.1:8080"')
      .replaceAll('49911', String(this.#ports.peers))
      .replaceAll('8080', String(this.#ports.app))
  }

  #log(program: string): string {
    return join(this.#project, `${program}.log`)
  }

  #read(program: string): string {
    try {
      return readFileSync(this.#log(program), 'utf8')
    } catch {
      return ''
    }
  }

  /** The tail of both logs, for failure messages. */
  #logs(): string {
    const lines = ['ota-publish', 'ota-node'].flatMap((program) =>
      this.#read(program).trimEnd().split('\n').slice(-20)
    )
    return lines.map((line) => line.slice(0, 300)).join('\n')
  }
}

/** Separates a final long-running command from the rest of a block. */
function split(text: string): { readonly now: string; readonly stays: string | null } {
  const lines = text.trimEnd().split('\n')
  const last = lines.at(-1) ?? ''
  if (!/ota-publish release(?!.*--wait)|ota-node run/.test(last)) return { now: text, stays: null }
  return { now: lines.slice(0, -1).join('\n'), stays: last }
}

/** Adds flags that answer the passphrase and confirmation prompts, and makes the key cheap to open. */
function nonInteractive(text: string): string {
  const prompting = /^(?:npx )?ota-publish (?:init|release|rollback) [^|\n]*/gm
  return text
    .replace('--wait', '$& --timeout 150s')
    .replace('--solo', '$& --memory 64MiB')
    .replaceAll(prompting, '$& -y --passphrase-fd 3 3<pass ')
}

async function fetchText(url: string): Promise<string> {
  try {
    return await (await fetch(url)).text()
  } catch (error) {
    return String(error)
  }
}
