// One signer and machines that reach nobody: whatever they get is a file.
import type { TestContext } from 'brittle'
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isOtaError } from '../../lib/base/errors.ts'
import { callDaemon } from '../../lib/control/client.ts'
import { livingPid } from '../../lib/host/launcher/pids.ts'
import type { NodeStatus } from '../demo/fleet.ts'
import { start as startProgram, stop } from '../demo/proc.ts'
import { InsideDesk } from './inside.ts'
import { node, type Said } from './operator.ts'
import { repoRoot } from '../tools/paths.ts'
import { reservePort } from '../tools/ports.ts'
import { signalGroup } from '../../lib/host/signal-group.ts'

/** One signer, a network of nodes that need no invite, an app that answers with its label. */
export class World {
  readonly desk: InsideDesk
  readonly told: string
  /** A plan in place of the preset for the size of the network. */
  plan: object | null = null

  private constructor(desk: InsideDesk, told: string) {
    this.desk = desk
    this.told = told
  }

  static async found(folder: string): Promise<World> {
    const desk = new InsideDesk(folder)
    return new World(desk, await desk.found(['a'], '--open'))
  }

  /** The id of a release that is committed, with patches from those before. */
  async release(label: string): Promise<string> {
    const { desk } = this
    const app = join(repoRoot, 'fixtures', 'apps', 'good')
    const folder = desk.file(`build-${label}`)
    cpSync(app, folder, { recursive: true })
    const given = JSON.parse(readFileSync(join(app, 'ota.json'), 'utf8')) as object
    const start = ['node', 'server.js', '${PORT}', label]
    writeFileSync(join(folder, 'ota.json'), JSON.stringify({ ...given, version: label, start }))
    const name = `r${label}`
    return await this.commit(name, folder)
  }

  /** The id of a release of this tree, perhaps with the source it is said to come from. */
  async commit(name: string, folder: string, source: string | null = null): Promise<string> {
    const { desk } = this
    await desk.must('a', 'pack', folder, '-o', `file:${name}.pack`)
    const kind = ['--channel', 'stable', '--kind', 'code', '-o', `file:${name}.req`]
    const sources = source === null ? [] : [source]
    const plan = this.plan === null ? [] : ['--plan', desk.file('plan.json')]
    if (this.plan !== null) writeFileSync(desk.file('plan.json'), JSON.stringify(this.plan))
    const words = [`file:${name}.pack`, ...sources, ...kind, ...plan]
    const { release } = await desk.must('a', 'propose', ...words)
    const answers = await desk.sign(name, 'a')
    await desk.must('a', 'commit', `file:${name}.req`, ...answers, '--alone')
    return String(release)
  }
}

/** The home of a node that looks for nobody. */
export class Machine {
  readonly home: string

  constructor(home: string) {
    this.home = home
  }

  static async lay(
    t: TestContext,
    told: string,
    {
      mirrors = [],
      more = [],
      app = []
    }: Partial<Record<'mirrors' | 'more' | 'app', string[]>> = {}
  ): Promise<Machine> {
    // Short: the sockets of the launcher have names of their own.
    const home = await mkdtemp(join(tmpdir(), 'upswell-file-'))
    const machine = new Machine(home)
    const lines = [
      `network = "${told}"`,
      '[app]',
      `listen = ["http=tcp:127.0.0.1:${await reservePort()}"]`,
      ...app
    ]
    const swarm = ['[swarm]', 'host = "127.0.0.1"', 'bootstrap = "none"']
    const urls = ['[mirrors]', `urls = ${JSON.stringify(mirrors)}`, ...more, '']
    writeFileSync(join(home, 'ota-node.toml'), [...lines, ...swarm, ...urls].join('\n'))
    t.teardown(() => {
      for (const name of ['daemon', 'a', 'b']) {
        const pid = livingPid(join(home, 'run', 'pids'), name)
        if (pid !== null) signalGroup(pid, 'SIGKILL')
      }
      rmSync(home, { recursive: true, force: true, maxRetries: 5 })
    })
    return machine
  }

  async say(...argv: readonly string[]): Promise<Said> {
    return await this.at(this.home, ...argv)
  }

  /** The same for another home. */
  async at(home: string, ...argv: readonly string[]): Promise<Said> {
    return await node([...argv, '--home', home, '--json'])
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

  /** Waits until it is so; the test's own time limit is the end of it. */
  async until(holds: (status: NodeStatus) => boolean): Promise<NodeStatus> {
    for (;;) {
      const status = await this.status()
      if (status !== null && holds(status)) return status
      await new Promise((resolve) => setTimeout(resolve, 100))
    }
  }
}
