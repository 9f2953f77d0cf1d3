import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import type { LoopbackPublisher } from '../library/loopback-publisher.ts'
import { appOptions } from '../library/updater-helpers.ts'

export const ordinaryUser = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : {}

/** Kills its process once, when part of a release's `data` folder has been written. */
const killer = `
const fs = require('node:fs')
const list = (path) => { try { return fs.readdirSync(path) } catch { return [] } }
const timer = setInterval(() => {
  if (fs.existsSync('killed')) return clearInterval(timer)
  for (const parent of ['.', 'releases', 'updates/versions']) {
    if (!fs.existsSync(parent)) continue
    for (const name of list(parent).filter((name) => name.endsWith('.partial'))) {
      if (list(parent + '/' + name + '/new/data').length === 0) continue
      fs.writeFileSync('killed', '')
      process.kill(process.pid, 'SIGKILL')
    }
  }
}, 5).unref()
`

/** Fills in a snippet's placeholders and confines it to the publisher's loopback network. */
export function fillPlaceholders(snippet: string, publisher: LoopbackPublisher): string {
  const { network, host, peers, bootstrap, platform, timeoutMs } = appOptions(publisher)
  if (!snippet.includes("network: 'NETWORK'")) throw new Error(`no placeholder in: ${snippet}`)
  const options = JSON.stringify({ network, host, peers, bootstrap, platform, timeoutMs })
  return snippet
    .replaceAll("network: 'NETWORK'", `...${options}`)
    .replaceAll("'INVITE'", JSON.stringify(publisher.invite()))
}

/** A snippet that runs as an ordinary user in its own folder. */
export class SnippetProcess {
  readonly folder: string
  script = 'launcher.mjs'
  output = ''
  /** The exit code or signal of each run. */
  readonly exits: (number | string | null)[] = []
  #child: ChildProcess | null = null

  constructor(t: TestContext, folder: string, source: string) {
    this.folder = folder
    mkdirSync(folder)
    chmodSync(folder, 0o777)
    writeFileSync(join(folder, this.script), source)
    // So that `userFolder` leads to `updates`, as in the other snippets.
    symlinkSync('.', join(folder, 'myapp'))
    writeFileSync(join(folder, 'killer.cjs'), killer)
    t.teardown(() => this.stop(), { order: -1 })
  }

  /** Keeps the snippet running, restarting it like a service manager, until `condition` holds. */
  async runUntil(condition: () => boolean): Promise<void> {
    const untilMs = performance.now() + 150_000
    while (!condition()) {
      if (performance.now() > untilMs || this.exits.length > 20) {
        throw new Error(`${this.folder} never reached ${String(condition)}:\n${this.output}`)
      }
      this.#child ??= this.#spawn()
      await sleep(50)
    }
  }

  /** Returns the output of one run that ends by itself. */
  async runOnce(): Promise<string> {
    const runs = this.exits.length
    this.output = ''
    await this.runUntil(() => this.exits.length > runs)
    return this.output
  }

  async stop(): Promise<void> {
    if (this.#child === null) return
    this.#child.kill('SIGKILL')
    await once(this.#child, 'close')
  }

  #spawn(): ChildProcess {
    const args = ['--require', './killer.cjs', this.script]
    const env = { XDG_DATA_HOME: this.folder }
    const child = spawn(process.execPath, args, { cwd: this.folder, env, ...ordinaryUser })
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk) => (this.output += String(chunk)))
    }
    return child.on('close', (code, signal) => {
      this.exits.push(code ?? signal)
      this.#child = null
    })
  }
}
