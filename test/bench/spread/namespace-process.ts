import { spawn, type ChildProcessByStdio } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import type { Readable, Writable } from 'node:stream'
import { createInterface } from 'node:readline'
import { noop } from '../../../lib/core/base/noop.ts'
import type { NamespaceHost } from './namespaces.ts'

/** Ticks of the counters of /proc per second. */
const ticksPerSecond = 100

/** A process in a network namespace that exchanges JSON lines over stdio. */
export class NamespaceProcess {
  readonly place: NamespaceHost
  readonly #child: ChildProcessByStdio<Writable, Readable, null>
  readonly #messages: unknown[] = []
  readonly #waits: { resolve(value: unknown): void; reject(error: Error): void }[] = []
  #end: string | null = null

  constructor(
    place: NamespaceHost,
    command: readonly string[],
    env: Readonly<Record<string, string>> = {}
  ) {
    this.place = place
    this.#child = spawn('ip', ['netns', 'exec', place.namespace, ...command], {
      stdio: ['pipe', 'pipe', 'inherit'],
      env: { ...process.env, ...env }
    })
    this.#child.stdin.on('error', noop)
    createInterface({ input: this.#child.stdout }).on('line', (line) => this.#onLine(line))
    this.#child.once('close', (code) => {
      this.#end = `benchmark process exited with ${code}`
      for (const wait of this.#waits.splice(0)) wait.reject(new Error(this.#end))
    })
  }

  send(value: unknown): void {
    this.#child.stdin.write(`${JSON.stringify(value)}\n`)
  }

  /** Returns the next message. Throws on exit or timeout. */
  async next(withinMs: number): Promise<unknown> {
    if (this.#messages.length > 0) return this.#messages.shift()
    if (this.#end !== null) throw new Error(this.#end)
    return await new Promise<unknown>((resolve, reject) => {
      const timer = setTimeout(() => reject(new Error('benchmark process timed out')), withinMs)
      const done = (): void => clearTimeout(timer)
      this.#waits.push({
        resolve: (value) => {
          done()
          resolve(value)
        },
        reject: (error) => {
          done()
          reject(error)
        }
      })
    })
  }

  async cpuSeconds(): Promise<number> {
    const stat = await readFile(`/proc/${this.#child.pid}/stat`, 'utf8')
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    return (Number(fields[11]) + Number(fields[12])) / ticksPerSecond
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return
    const ended = new Promise((resolve) => this.#child.once('close', resolve))
    this.#child.kill('SIGKILL')
    await ended
  }

  #onLine(line: string): void {
    // Ignore output from third-party programs.
    if (!line.startsWith('{')) return
    const value: unknown = JSON.parse(line)
    const wait = this.#waits.shift()
    if (wait === undefined) this.#messages.push(value)
    else wait.resolve(value)
  }
}
