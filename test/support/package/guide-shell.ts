import { spawnSync, type ChildProcess } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { splitCommand } from '../../../lib/publish/signer/split-command.ts'
import { startScript, stop } from '../../demo/processes.ts'
import { matchesOutput } from '../docs/markdown-examples.ts'
import { reservePort } from '../ports.ts'

/** Generous enough for slow machines. */
const timeoutMs = 180_000
/** Matches the publisher's address once it has been logged in full. */
const address = /127\.0\.0\.1:\d+#([a-z0-9]{52})\b/

/** Runs a guide's commands in a project that has the package installed. */
export class GuideShell {
  readonly #project: string
  readonly #env: NodeJS.ProcessEnv
  readonly #ports: { readonly peers: number; readonly app: number }
  #publisher: ChildProcess | null = null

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
  run(command: string): { readonly exit: number | null; readonly said: string } {
    const options = { cwd: this.#project, env: this.#env, encoding: 'utf8' } as const
    const { stdout, stderr, status } = spawnSync(
      'bash',
      ['-ec', this.#substitute(command)],
      options
    )
    return { exit: status, said: stdout + stderr }
  }

  /** Repeats a command until its output matches, or throws on timeout. */
  async expectOutput(command: string, expected: string): Promise<void> {
    let output = ''
    await until(
      async () => {
        // Use fetch, so that curl is not required.
        const [, url] = /^curl (.*)/.exec(this.#substitute(command)) ?? []
        output = url === undefined ? this.run(command).said : await fetchText(url)
        return matchesOutput(output, expected)
      },
      () => `${command} printed ${output}\n${this.#logs()}`
    )
  }

  /** Runs a shell block. A final long-running command is left in the background. */
  async runBlock(block: string): Promise<{ readonly exit: number | null; readonly said: string }> {
    const { now, stays } = split(block)
    // The guide has the reader press Ctrl-C before building the next version.
    if (now.includes('sed -i') && this.#publisher !== null) await stop(this.#publisher, 8_000)
    const done = this.run(nonInteractive(now))
    if (stays !== null && done.exit === 0) await this.#start(stays)
    return done
  }

  async #start(command: string): Promise<void> {
    const [program = '', ...args] = splitCommand(this.#substitute(command))
    const bin = join(this.#project, 'node_modules/upswell/dist/bin')
    const options = { cwd: this.#project, env: this.#env, logFile: this.#log(program) }
    const child = startScript(join(bin, `${program}.js`), args, options)
    if (program !== 'ota-publish') return
    this.#publisher = child
    await until(
      () => address.test(this.#read(program)),
      () => this.#logs()
    )
  }

  /** Drops `npx` and substitutes free ports and the real key. */
  #substitute(text: string): string {
    const key = address.exec(this.#read('ota-publish'))?.[1] ?? 'KEY'
    return text
      .replaceAll('npx ', '')
      .replaceAll('49911', String(this.#ports.peers))
      .replaceAll('8080', String(this.#ports.app))
      .replace('#KEY', `#${key}`)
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
  if (!/ota-publish seed|ota-node run/.test(last)) return { now: text, stays: null }
  return { now: lines.slice(0, -1).join('\n'), stays: last }
}

/** Adds flags that answer the passphrase and confirmation prompts. */
function nonInteractive(text: string): string {
  const prompting = /^(?:npx )?ota-publish (?:init|invite|sign) .*$/gm
  return text.replaceAll(prompting, '$& -y --passphrase-fd 3 3<pass')
}

async function until(
  reached: () => boolean | Promise<boolean>,
  describe: () => string
): Promise<void> {
  const endMs = performance.now() + timeoutMs
  while (!(await reached())) {
    if (performance.now() > endMs) throw new Error(`timed out: ${describe()}`)
    await new Promise((resolve) => setTimeout(resolve, 250))
  }
}

async function fetchText(url: string): Promise<string> {
  try {
    return await (await fetch(url)).text()
  } catch (error) {
    return String(error)
  }
}
