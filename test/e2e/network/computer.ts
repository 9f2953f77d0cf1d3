import type { ChildProcess } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { MINUTE } from '../../../lib/core/base/units.ts'
import { stop } from '../../demo/processes.ts'
import { waitFor } from '../../support/wait.ts'
import { Machine } from '../chaos/machine.ts'
import { bootstrap, type Site } from './internet.ts'
import type { Scope } from './namespaces.ts'

/** A machine on one of the networks, with at most one long-running program. */
export class Computer {
  readonly machine: Machine
  readonly site: Site
  #program: ChildProcess | null = null

  constructor(t: Scope, root: string, name: string, site: Site) {
    const { host, publicAddress: address } = site
    const [folder, { signal }] = [join(root, name.replace(' ', '-')), new AbortController()]
    this.machine = new Machine({ name, address, host, folder, signal })
    this.site = site
    t.teardown(() => this.machine.kill(), { order: -1 })
  }

  async run(...args: readonly string[]): Promise<string> {
    return JSON.stringify(await this.machine.shell.run('env', ...this.site.env, ...args))
  }

  /** Runs an `ota-publish` command that needs the signing key. */
  async sign(...args: readonly string[]): Promise<string> {
    return await this.run('ota-publish', ...args, '--yes', '--passphrase-fd', '3')
  }

  /** Creates a network on the test internet's DHT, and returns the path of its invite. */
  async createNetwork(): Promise<string> {
    const flags = ['--solo', '--slots', '8', '--memory', '64MiB', '--bootstrap', bootstrap]
    await this.sign('init', '--name', 'fleet', ...flags)
    return this.machine.path('fleet.invite')
  }

  async release(
    files: Readonly<Record<string, string>>,
    flags: readonly string[]
  ): Promise<string> {
    mkdirSync(this.machine.path('site'), { recursive: true })
    for (const [name, text] of Object.entries(files))
      writeFileSync(this.machine.path(`site/${name}`), text)
    return await this.sign('release', 'site', '--plan', 'fast', ...flags)
  }

  /** Replaces the long-running program. */
  async start(...args: readonly string[]): Promise<void> {
    await this.stop()
    this.#program = await this.machine.shell.start('run', 'env', ...this.site.env, ...args)
  }

  async startNode(
    command: 'run' | 'seed',
    invite: string,
    flags: readonly string[]
  ): Promise<void> {
    await this.start('ota-node', command, '--home', 'home', '--invite', invite, ...flags)
  }

  async stop(): Promise<void> {
    if (this.#program !== null) await stop(this.#program, MINUTE)
    this.#program = null
  }

  /** Waits until the program has printed its TCP address. */
  async tcpAddress(): Promise<string> {
    const printed = (): string => /tcp:\/\/[^\s";]+/.exec(this.read('run.log'))?.[0] ?? ''
    await waitFor('the TCP address', () => printed() !== '', { everyMs: 500 })
    return printed()
  }

  read(name: string): string {
    const path = this.machine.path(name)
    return existsSync(path) ? readFileSync(path, 'utf8') : ''
  }
}
