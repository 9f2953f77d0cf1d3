import { copyFileSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { splitCommand } from '../../../lib/publisher/signer/split-command.ts'
import { InProcessCli, type PublishCliResult } from './in-process-cli.ts'

/** How many leading and trailing lines of long output the transcript keeps. */
const shown = { first: 12, last: 3 }
/** Passphrase prompts, which the transcript omits. */
const prompt = /^(?:new )?passphrase (?:of|for) |^repeat it/

/**
 * Signers in separate folders who share only the files they send. Records each command and its
 * output in a transcript.
 */
export class TranscriptSigners {
  readonly root: string
  readonly transcript: string[] = []
  readonly #signers = new Map<string, InProcessCli>()
  readonly #network: readonly string[]

  constructor(root: string, bootstrap: string) {
    this.root = root
    this.#network = ['--bootstrap', bootstrap, '--host', '127.0.0.1']
  }

  /** Adds a comment to the transcript. */
  comment(text: string): void {
    this.transcript.push('', `# ${text}`)
  }

  folder(label: string): string {
    return join(this.root, label)
  }

  join(label: string): void {
    mkdirSync(join(this.folder(label)), { recursive: true })
    const home = join(this.folder(label), '.upswell')
    this.#signers.set(label, new InProcessCli(home, 'the same for all, so that a thief needs one'))
  }

  /** Copies files from one signer's folder to others. */
  send(from: string, to: readonly string[], ...names: readonly string[]): void {
    for (const label of to) {
      for (const name of names)
        copyFileSync(join(this.folder(from), name), join(this.folder(label), name))
    }
    this.transcript.push(`# ${from} sends ${names.join(', ')} to ${to.join(' and ')}`)
  }

  /** Runs a command line in a signer's folder. `online` adds the network flags. */
  async run(
    label: string,
    line: string,
    options: { readonly online?: boolean } = {}
  ): Promise<PublishCliResult> {
    const args = splitCommand(line)
    const flags = options.online === true ? this.#network : []
    const result = await this.#inFolder(
      label,
      async (cli) => await cli.run(...args, ...flags, '-y')
    )
    this.#write(label, line, outputLines(result))
    if (result.exit !== 0) this.transcript.push(`  (exit ${result.exit})`)
    return result
  }

  /** Like `run`, but throws on failure. */
  async must(
    label: string,
    line: string,
    options: { readonly online?: boolean } = {}
  ): Promise<PublishCliResult> {
    const result = await this.run(label, line, options)
    if (result.exit !== 0) throw new Error(`${label}$ ota-publish ${line}: ${result.stderr}`)
    return result
  }

  /** Starts a long-running command and returns a function that stops it. */
  async start(label: string, ready: string, line: string): Promise<() => Promise<number>> {
    const args = [...splitCommand(line), ...this.#network]
    this.#write(label, `${line} &`, [])
    return await this.#inFolder(label, async (cli) => await cli.start(ready, ...args))
  }

  /**
   * Runs `action` in a signer's folder. It changes the working directory, so calls must not
   * overlap.
   */
  async #inFolder<T>(label: string, action: (cli: InProcessCli) => Promise<T>): Promise<T> {
    const cli = this.#signers.get(label)
    if (cli === undefined) throw new Error(`unknown signer ${label}`)
    const cwd = process.cwd()
    process.chdir(this.folder(label))
    try {
      return await action(cli)
    } finally {
      process.chdir(cwd)
    }
  }

  #write(label: string, line: string, output: readonly string[]): void {
    const max = shown.first + shown.last
    const lines =
      output.length <= max + 1
        ? output
        : [
            ...output.slice(0, shown.first),
            `… ${output.length - max} lines …`,
            ...output.slice(-shown.last)
          ]
    this.transcript.push(`${label}$ ota-publish ${line}`, ...lines.map((text) => `  ${text}`))
  }
}

/** A command's output lines, without prompts and blank lines. */
export function outputLines({ stdout, stderr }: PublishCliResult): readonly string[] {
  return `${stdout}${stderr}`.trimEnd().split('\n').filter(isOutput)
}

function isOutput(line: string): boolean {
  return line !== '' && !prompt.test(line)
}
