// The daemon is an app of its own network: real launchers and daemons, and an app that runs on.
import test, { type TestContext } from 'brittle'
import { appendFileSync, chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { NodeStatus } from '../../lib/cli/node/node-status.ts'
import { plan } from '../e2e/world.ts'
import { stretchLess } from './inside.ts'
import { Machine, World } from './machines.ts'
import { binPath } from '../tools/paths.ts'

stretchLess()

const program = JSON.stringify(binPath('ota-node'))

/** This very program, begun by a script of its own. */
const good = `await import(${program})\n`
const crashing = 'process.exitCode = 7\n'

/** A node whose daemon follows a network of its own, beside that of the app. */
class Stage {
  readonly machine: Machine
  readonly own: World
  readonly self: string

  private constructor(machine: Machine, own: World) {
    this.machine = machine
    this.own = own
    this.self = join(machine.home, 'self')
  }

  /** The app runs and is idle. */
  static async lay(t: TestContext): Promise<Stage> {
    const folder = await t.tmp()
    for (const name of ['app', 'own']) mkdirSync(join(folder, name))
    const app = await World.found(join(folder, 'app'))
    const own = await World.found(join(folder, 'own'))
    own.plan = plan
    const more = ['[self]', `network = "${own.told}"`]
    const stage = new Stage(await Machine.lay(t, app.told, { more }), own)
    await app.release('1.0.0')
    await stage.carry(app, stage.machine.home)
    return stage
  }

  async carry({ desk }: World, home: string): Promise<void> {
    await desk.must('a', 'export', '-o', desk.file('now.bundle'))
    const { exit, stderr } = await this.machine.at(home, 'import', desk.file('now.bundle'))
    if (exit !== 0) throw new Error(`import: ${stderr}`)
  }

  /** The id of a release of the daemon, which the node hears of. */
  async release(label: string, script: string | null): Promise<string> {
    const folder = this.own.desk.file(`daemon-${label}`)
    mkdirSync(folder)
    if (script !== null) writeFileSync(join(folder, 'daemon.mjs'), script)
    const otaJson = {
      ota: 1,
      name: 'ota-node',
      version: label,
      start: ['node', 'daemon.mjs'],
      health: { probe: { alive: 0.1 }, interval: 0.2 },
      handover: { warm: 0, observe: 1 },
      state: { class: 'none' }
    }
    writeFileSync(join(folder, 'ota.json'), JSON.stringify(otaJson))
    const release = await this.own.commit(`d${label}`, folder)
    // The next one does not wait until this one's rollout has found its end.
    this.own.plan = { ...plan, supersedes: release }
    await this.carry(this.own, this.self)
    return release
  }

  /** Waits for what `status` of the node says of its daemon. */
  async until(holds: (self: NonNullable<NodeStatus['self']>) => boolean): Promise<NodeStatus> {
    // The daemon is ours and of this very build.
    const seen = await this.machine.until((status) => {
      const { self } = status as unknown as NodeStatus
      return self !== null && self !== undefined && self.state === 'idle' && holds(self)
    })
    return seen as unknown as NodeStatus
  }

  events(): readonly Readonly<Record<string, unknown>>[] {
    const lines = readFileSync(join(this.machine.home, 'node.log'), 'utf8').split('\n')
    return lines
      .filter((line) => line.startsWith('{"ts"'))
      .map((line) => JSON.parse(line) as Readonly<Record<string, unknown>>)
  }
}

test(
  'a daemon from its own network takes over, and one that fails makes place again (S110)',
  {
    timeout: 300_000
  },
  async (t) => {
    const stage = await Stage.lay(t)
    const { machine } = stage
    let launcher = machine.run(t)
    await machine.until(({ running, state }) => running !== null && state === 'idle')
    const first = await stage.until(({ network, running }) => network === null && running === null)
    const isUntouched = (now: NodeStatus): boolean =>
      now.app?.pid === first.app?.pid && now.pids.launcher === first.pids.launcher

    const nine = await stage.release('9.0.0', good)
    const upgraded = await stage.until(({ running }) => running?.release === nine)
    t.ok(isUntouched(upgraded), 'the app and the launcher are the same processes')
    t.not(upgraded.pids.daemon, first.pids.daemon)

    const empty = await stage.release('9.1.0', null)
    const refused = await stage.until(({ quarantine }) => quarantine.length === 1)
    t.alike(refused.self?.quarantine[0], {
      release: empty,
      why: 'own',
      code: 'BAD_TREE',
      reason: 'tree-rule',
      retryMs: null
    })
    t.is(refused.pids.daemon, upgraded.pids.daemon, 'nothing was ended for it')

    const bad = await stage.release('9.2.0', crashing)
    const isBad = ({ release }: { readonly release: string }): boolean => release === bad
    const back = await stage.until(({ quarantine }) => quarantine.some(isBad))
    t.is(back.self?.quarantine.find(isBad)?.code, 'CRASH_LOOP')
    t.is(back.self?.running?.release, nine, 'the one before has its place again')
    t.ok(isUntouched(back))

    await launcher.stop()
    const script = join(stage.self, 'versions', nine, 'daemon.mjs')
    chmodSync(script, 0o644)
    appendFileSync(script, '// a byte too many\n')
    launcher = machine.run(t)
    const installed = await machine.until(({ app }) => app !== null && app.pid !== null)
    t.ok(installed.running !== null, 'the installed daemon runs the app')
    const left = stage
      .events()
      .filter(({ event }) => event === 'own-daemon-left')
      .at(-1)
    t.is(left?.['why'], 'damaged')
    t.is(left?.['release'], nine)
    await launcher.stop()
  }
)
