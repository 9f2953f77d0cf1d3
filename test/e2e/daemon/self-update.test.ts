// Tests daemon self-update with real processes while the app keeps running.
import test, { type TestContext } from 'brittle'
import { appendFileSync, chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { NodeStatus } from '../../../lib/daemon/status/node-status.ts'
import { plan } from '../../support/fleet/test-fleet.ts'
import { useFastKeyDerivation } from '../../support/cli/in-process-cli.ts'
import { OfflineNode, OfflinePublisher } from '../../support/cli/offline-nodes.ts'
import { binPath } from '../../support/paths.ts'

useFastKeyDerivation()

const program = JSON.stringify(binPath('ota-node'))

/** A daemon release that loads the current build. */
const good = `await import(${program})\n`
const crashing = 'process.exitCode = 7\n'

/** A node that follows a self-update network as well as its app's network. */
class SelfUpdateFixture {
  readonly machine: OfflineNode
  readonly publisher: OfflinePublisher
  readonly self: string

  private constructor(machine: OfflineNode, publisher: OfflinePublisher) {
    this.machine = machine
    this.publisher = publisher
    this.self = join(machine.home, 'self')
  }

  /** Creates both networks and imports the app's first release. */
  static async create(t: TestContext): Promise<SelfUpdateFixture> {
    const folder = await t.tmp()
    for (const name of ['app', 'own']) mkdirSync(join(folder, name))
    const app = await OfflinePublisher.create(join(folder, 'app'))
    const publisher = await OfflinePublisher.create(join(folder, 'own'))
    publisher.plan = plan
    const more = ['[self]', `network = "${publisher.joinString}"`]
    const fixture = new SelfUpdateFixture(
      await OfflineNode.create(t, app.joinString, { more }),
      publisher
    )
    await app.release('1.0.0')
    await fixture.transfer(app, fixture.machine.home)
    return fixture
  }

  async transfer({ signers }: OfflinePublisher, home: string): Promise<void> {
    await signers.must('a', 'export', '-o', signers.file('now.bundle'))
    const { exit, stderr } = await this.machine.commandAt(
      home,
      'import',
      signers.file('now.bundle')
    )
    if (exit !== 0) throw new Error(`import: ${stderr}`)
  }

  /** Publishes and imports a daemon release, and returns its id. */
  async release(label: string, script: string | null): Promise<string> {
    const folder = this.publisher.signers.file(`daemon-${label}`)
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
    const release = await this.publisher.commit(`d${label}`, folder)
    // Let the next release supersede this one instead of queuing.
    this.publisher.plan = { ...plan, supersedes: release }
    await this.transfer(this.publisher, this.self)
    return release
  }

  /** Waits until the self-update status is idle and matches. */
  async until(matches: (self: NonNullable<NodeStatus['self']>) => boolean): Promise<NodeStatus> {
    return await this.machine.until(({ self }) => self?.state === 'idle' && matches(self))
  }

  events(): readonly Readonly<Record<string, unknown>>[] {
    const lines = readFileSync(join(this.machine.home, 'node.log'), 'utf8').split('\n')
    return lines
      .filter((line) => line.startsWith('{"ts"'))
      .map((line) => JSON.parse(line) as Readonly<Record<string, unknown>>)
  }
}

test(
  'the daemon updates itself and rolls back a failing update (S110)',
  {
    timeout: 600_000
  },
  async (t) => {
    const fixture = await SelfUpdateFixture.create(t)
    const { machine } = fixture
    let launcher = machine.run(t)
    await machine.until(({ running, state }) => running !== null && state === 'idle')
    const first = await fixture.until(
      ({ network, running }) => network === null && running === null
    )
    const isUntouched = (now: NodeStatus): boolean =>
      now.app?.pid === first.app?.pid && now.pids.launcher === first.pids.launcher

    const goodRelease = await fixture.release('9.0.0', good)
    const upgraded = await fixture.until(({ running }) => running?.release === goodRelease)
    t.ok(isUntouched(upgraded), 'the app and the launcher are the same processes')
    t.not(upgraded.pids.daemon, first.pids.daemon)

    // As `systemctl reload` does.
    process.kill(first.pids.launcher, 'SIGUSR2')
    await machine.until(({ pids }) => pids.daemon !== upgraded.pids.daemon)
    const reloaded = await fixture.until(({ running }) => running?.release === goodRelease)
    t.ok(isUntouched(reloaded), 'a reload replaces only the daemon')

    const empty = await fixture.release('9.1.0', null)
    const refused = await fixture.until(({ quarantine }) => quarantine.length === 1)
    t.alike(refused.self?.quarantine[0], {
      release: empty,
      why: 'own',
      code: 'BAD_TREE',
      reason: 'tree-rule',
      retryMs: null
    })
    t.is(refused.pids.daemon, reloaded.pids.daemon, 'the daemon was not restarted')

    const bad = await fixture.release('9.2.0', crashing)
    const isBad = ({ release }: { readonly release: string }): boolean => release === bad
    const rolledBack = await fixture.until(({ quarantine }) => quarantine.some(isBad))
    t.is(rolledBack.self?.quarantine.find(isBad)?.code, 'CRASH_LOOP')
    t.is(rolledBack.self?.running?.release, goodRelease, 'the previous daemon is restored')
    t.ok(isUntouched(rolledBack))

    await launcher.stop()
    const script = join(fixture.self, 'versions', goodRelease, 'daemon.mjs')
    chmodSync(script, 0o644)
    appendFileSync(script, '// a byte too many\n')
    launcher = machine.run(t)
    const installed = await machine.until(({ app }) => app !== null && app.pid !== null)
    t.ok(installed.running !== null, 'the installed daemon runs the app')
    // The installed daemon may go on to retry the crashing release, and leave it again.
    const left = fixture
      .events()
      .filter(({ event, release }) => event === 'own-daemon-left' && release !== bad)
      .map(({ why, release }) => [why, release])
    t.alike(left, [['damaged', goodRelease]])
    await launcher.stop()
  }
)
