import { spawnSync, type ChildProcess } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { splitCommand } from '../../lib/host/signer/argv.ts'
import { startScript, stop } from '../demo/proc.ts'
import { isShown } from '../docs/page.ts'
import { reservePort } from '../tools/ports.ts'

/** Whatever a page shows comes about by then, on the slowest machine. */
const withinMs = 180_000
/** Where the publisher can be reached, once all of it is written. */
const address = /127\.0\.0\.1:\d+#([a-z0-9]{52})\b/

/** Somebody who types what a page says, in a project with the package installed. */
export class Visitor {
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

  static async come(project: string): Promise<Visitor> {
    const peers = await reservePort()
    return new Visitor(project, { peers, app: await reservePort() })
  }

  /** What a command says on both outputs; its exit number with the error it ends with. */
  run(command: string): { readonly exit: number | null; readonly said: string } {
    const options = { cwd: this.#project, env: this.#env, encoding: 'utf8' } as const
    const { stdout, stderr, status } = spawnSync('bash', ['-ec', this.#here(command)], options)
    return { exit: status, said: stdout + stderr }
  }

  /** Types a command again until it says what the page shows; throws when it never does. */
  async sees(command: string, expected: string): Promise<void> {
    let answer = ''
    await until(
      async () => {
        // What a person reads in a browser.
        const [, url] = /^curl (.*)/.exec(this.#here(command)) ?? []
        answer = url === undefined ? this.run(command).said : await read(url)
        return isShown(answer, expected)
      },
      () => `${command} says ${answer}\n${this.#logs()}`
    )
  }

  /** A whole block; what runs until it is stopped goes on when this settles. */
  async types(block: string): Promise<{ readonly exit: number | null; readonly said: string }> {
    const { now, stays } = split(block)
    // Ctrl-C, before the next version is made.
    if (now.includes('sed -i') && this.#publisher !== null) await stop(this.#publisher, 8_000)
    const done = this.run(typed(now))
    if (stays !== null && done.exit === 0) await this.#start(stays)
    return done
  }

  async #start(command: string): Promise<void> {
    const [program = '', ...args] = splitCommand(this.#here(command))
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

  /** Without `npx`, since `PATH` finds the programs; on free ports, with the real key. */
  #here(text: string): string {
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

  /** The end of what both programs logged, for whoever reads why it failed. */
  #logs(): string {
    const lines = ['ota-publish', 'ota-node'].flatMap((program) =>
      this.#read(program).trimEnd().split('\n').slice(-20)
    )
    return lines.map((line) => line.slice(0, 300)).join('\n')
  }
}

/** A block, and the command at its end that runs until it is stopped. */
function split(text: string): { readonly now: string; readonly stays: string | null } {
  const lines = text.trimEnd().split('\n')
  const last = lines.at(-1) ?? ''
  if (!/ota-publish seed|ota-node run/.test(last)) return { now: text, stays: null }
  return { now: lines.slice(0, -1).join('\n'), stays: last }
}

/** What a person types at a terminal when a pass phrase or a yes is asked for. */
function typed(text: string): string {
  const asks = /^(?:npx )?ota-publish (?:init|invite|sign) .*$/gm
  return text.replaceAll(asks, '$& -y --passphrase-fd 3 3<pass')
}

async function until(reached: () => boolean | Promise<boolean>, seen: () => string): Promise<void> {
  const endMs = performance.now() + withinMs
  while (!(await reached())) {
    if (performance.now() > endMs) throw new Error(`it did not come about: ${seen()}`)
    await new Promise((resolve) => setTimeout(resolve, 250))
  }
}

async function read(url: string): Promise<string> {
  try {
    return await (await fetch(url)).text()
  } catch (error) {
    return String(error)
  }
}
