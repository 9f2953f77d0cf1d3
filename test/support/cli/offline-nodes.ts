// A publisher and nodes with no peers, which exchange releases as files.
import type { TestContext } from 'brittle'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isOtaError } from '../../../lib/core/base/errors.ts'
import { callDaemon } from '../../../lib/net/control/client.ts'
import type { NodeStatus } from '../../../lib/daemon/status/node-status.ts'
import { start as startProgram, stop } from '../../demo/processes.ts'
import { InProcessSigners } from './in-process-cli.ts'
import { runNodeCli, type NodeCliResult } from './node-cli.ts'
import { repoRoot } from '../paths.ts'
import { reservePort } from '../ports.ts'
import { removeTree } from '../remove-tree.ts'
import { killProcesses } from '../daemon/running-node.ts'

/** A single signer of an open network. Releases an app that responds with its label. */
export class OfflinePublisher {
  readonly signers: InProcessSigners
  readonly joinString: string
  /** Overrides the default rollout plan. */
  plan: object | null = null
  /** The fleet size that releases are planned for, if not the default. */
  nodes: number | null = null

  private constructor(signers: InProcessSigners, joinString: string) {
    this.signers = signers
    this.joinString = joinString
  }

  static async create(folder: string, flags = ['--open']): Promise<OfflinePublisher> {
    const signers = new InProcessSigners(folder)
    return new OfflinePublisher(signers, await signers.createNetwork(['a'], ...flags))
  }

  /** Commits a version of the fixture app and returns the release id. */
  async release(label: string): Promise<string> {
    const { signers } = this
    const app = join(repoRoot, 'fixtures', 'apps', 'good')
    const folder = signers.file(`build-${label}`)
    cpSync(app, folder, { recursive: true })
    const otaJson = JSON.parse(readFileSync(join(app, 'ota.json'), 'utf8')) as object
    const start = ['node', 'server.js', '${PORT}', label]
    writeFileSync(join(folder, 'ota.json'), JSON.stringify({ ...otaJson, version: label, start }))
    const name = `r${label}`
    return await this.commit(name, folder)
  }

  /** Commits a folder, optionally with a source pack, and returns the release id. */
  async commit(name: string, folder: string, source: string | null = null): Promise<string> {
    const { signers } = this
    await signers.must('a', 'pack', folder, '-o', `file:${name}.pack`)
    const kind = ['--channel', 'stable', '--kind', 'code', '-o', `file:${name}.req`]
    const sources = source === null ? [] : [source]
    const plan = this.plan === null ? [] : ['--plan', signers.file('plan.json')]
    if (this.plan !== null) writeFileSync(signers.file('plan.json'), JSON.stringify(this.plan))
    const nodes = this.nodes === null ? [] : ['--nodes', `${this.nodes}`]
    const args = [`file:${name}.pack`, ...sources, ...kind, ...plan, ...nodes]
    const { release } = await signers.must('a', 'propose', ...args)
    const answers = await signers.sign(name, 'a')
    await signers.must('a', 'commit', `file:${name}.req`, ...answers, '--alone')
    return String(release)
  }
}

/** A node with peer discovery disabled. */
export class OfflineNode {
  readonly home: string

  constructor(home: string) {
    this.home = home
  }

  static async create(
    t: TestContext,
    joinString: string,
    {
      mirrors = [],
      more = [],
      app = []
    }: Partial<Record<'mirrors' | 'more' | 'app', string[]>> = {}
  ): Promise<OfflineNode> {
    // Keep the path short enough for Unix socket addresses.
    const home = await mkdtemp(join(tmpdir(), 'upswell-file-'))
    const machine = new OfflineNode(home)
    const lines = [
      `network = "${joinString}"`,
      '[app]',
      `listen = ["http=tcp:127.0.0.1:${await reservePort()}"]`,
      ...app
    ]
    const swarm = ['[swarm]', 'host = "127.0.0.1"', 'bootstrap = "none"']
    const urls = ['[mirrors]', `urls = ${JSON.stringify(mirrors)}`, ...more, '']
    writeFileSync(join(home, 'ota-node.toml'), [...lines, ...swarm, ...urls].join('\n'))
    t.teardown(() => {
      killProcesses(home)
      removeTree(home)
    })
    return machine
  }

  async command(...argv: readonly string[]): Promise<NodeCliResult> {
    return await this.commandAt(this.home, ...argv)
  }

  /** Runs an `ota-node` command against the given home. */
  async commandAt(home: string, ...argv: readonly string[]): Promise<NodeCliResult> {
    return await runNodeCli([...argv, '--home', home, '--json'])
  }

  run(t: TestContext): { stop: () => Promise<void> } {
    const { home } = this
    const options = { cwd: home, logFile: join(home, 'node.log') }
    const launcher = startProgram('ota-node', ['run', '--home', home], options)
    const end = async (): Promise<void> => await stop(launcher, 12_000)
    t.teardown(end, { order: -1 })
    return { stop: end }
  }

  async status(): Promise<NodeStatus | null> {
    try {
      const call = { method: 'GET', path: '/status' } as const
      return (await callDaemon(join(this.home, 'run', 'ctl.sock'), call)) as NodeStatus
    } catch (error) {
      if (!isOtaError(error, 'NO_PEERS')) throw error
      return null
    }
  }

  /** Polls the status until it matches. Relies on the test timeout. */
  async until(matches: (status: NodeStatus) => boolean): Promise<NodeStatus> {
    for (;;) {
      const status = await this.status()
      if (status !== null && matches(status)) return status
      await sleep(100)
    }
  }
}
