/**
 * Three incidents on three nodes under traffic, with default timers. Each must be the first thing
 * that every view shows, and the first command that they name must end it.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Problem } from '../../../../lib/core/problems/problem.ts'
import type { FleetSnapshot } from '../../../../lib/publisher/fleet/types.ts'
import { readStatus } from '../../../support/daemon/running-node.ts'
import { reservePort } from '../../../support/ports.ts'
import { openPage } from '../../../support/publisher/dashboard/browser.ts'
import { receiveWebhooks } from '../../../support/publisher/dashboard/webhook-receiver.ts'
import { waitFor } from '../../../support/wait.ts'
import type { Shell } from '../../install/shell.ts'
import { Shoppers, writeShop, type ShopVersion } from './drill-site.ts'
import type { ProductionService } from './service.ts'

interface DrillOptions {
  readonly shell: Shell
  readonly service: ProductionService
  readonly bootstrap: string
  readonly log: (text: string) => void
}

const names = ['web-1', 'web-2', 'web-3']
const stepTimeoutMs = 20 * MINUTE
/** From the first failed request. */
const listedWithinMs = 2 * MINUTE

/** What the list must say about this many nodes, and the first command that it must give. */
interface Incident {
  readonly nodes: number
  readonly text: RegExp
  readonly command: RegExp
}

export class Drills {
  readonly #options: DrillOptions
  readonly #closers: (() => unknown)[] = []
  readonly #ports: number[] = []
  #url = ''
  #page!: Page
  #shoppers!: Shoppers
  #events: readonly { readonly event: string; readonly problems?: readonly Problem[] }[] = []

  constructor(options: DrillOptions) {
    this.#options = options
  }

  async run(): Promise<void> {
    const { database } = this.#options.service
    try {
      await database.start()
      await this.#start()
      await this.#brokenRoute()
      await this.#breakingMigration()
      await this.#rollback()
      assert.deepEqual(this.#shoppers.lost, [], 'requests got no answer')
    } finally {
      for (const close of this.#closers.toReversed()) await close()
      await database.stop()
    }
  }

  async #start(): Promise<void> {
    const { shell, bootstrap } = this.#options
    const network = ['--bootstrap', bootstrap, '--host', '127.0.0.1']
    const teardown = (close: () => unknown) => void this.#closers.push(close)
    await shell.withKey('init', '--name', 'shop', '--solo', '--private', '--slots', '9', ...network)
    for (const [slot, name] of names.entries()) {
      const port = await reservePort()
      const own = ['--home', name, '--name', name, '--listen', `main=tcp:127.0.0.1:${port}`]
      const invite = ['--invite', 'shop.invite', '--slot', `${slot + 1}`]
      await shell.start(name, 'ota-node', 'run', ...invite, ...own, ...network)
      this.#ports.push(port)
    }
    const [webhook, port] = [await receiveWebhooks({ teardown }), await reservePort()]
    const listen = ['--listen', `${port}`, '--webhook', webhook.url]
    await shell.start('dashboard', 'ota-publish', 'dashboard', ...listen)
    this.#events = webhook.events
    this.#url = `http://127.0.0.1:${port}/`
    await this.#until('the nodes', ({ nodes }) => nodes.length === names.length)
    await this.#release({ version: '1.0.0' })
    await this.#until('the first install', ({ nodes }) => nodes.every(({ version }) => version))
    this.#shoppers = new Shoppers(this.#ports)
    teardown(() => this.#shoppers.stop())
    this.#page = (await openPage({ teardown }, this.#url)).page
    await this.#untilCalm('installed', '1.0.0')
    // A node reports its first release before the app listens.
    this.#shoppers.lost.length = 0
  }

  async #brokenRoute(): Promise<void> {
    await this.#release({ version: '1.1.0', broken: 'search' })
    const incident = { nodes: 1, text: /rolled back from/, command: /^ota-publish abort \w+$/ }
    const { rollouts } = await this.#handle('broken-route', incident)
    assert.deepEqual([rollouts[0]?.leftMs, rollouts[0]?.troubled], [null, 1])
    await this.#untilCalm('aborted', '1.0.0')
  }

  async #breakingMigration(): Promise<void> {
    await this.#release({ version: '1.2.0', isRenamed: true })
    const command = /^ota-publish widen \w+ --all$/
    await this.#handle('migration', { nodes: 2, text: /of requests fail on 1\.0\.0/, command })
    await this.#untilCalm('widened', '1.2.0')
    await this.#untilCompleted('1.2.0')
  }

  /** Nobody opens the broken page until the release is in service. */
  async #rollback(): Promise<void> {
    await this.#release({ version: '1.3.0', isRenamed: true, broken: 'report' })
    await this.#options.shell.withKey('widen', '1.3.0', '--all')
    await this.#untilCompleted('1.3.0')
    await this.#untilCalm('released', '1.3.0')
    this.#shoppers.pages = ['about', 'search', 'report']
    const command = /^ota-publish rollback$/
    await this.#handle('late-failure', { nodes: 1, text: /1\.3\.0/, command })
    await this.#untilCalm('rolled-back', '1.2.0')
  }

  async #release(version: ShopVersion): Promise<void> {
    const { shell, service, log } = this.#options
    await writeShop(service, join(shell.folder, version.version), version)
    await shell.withKey('release', version.version, '--seeds', '1')
    log(`released ${version.version}`)
  }

  /** Waits until the incident is listed, looks for it in every view, and runs its command. */
  async #handle(step: string, { nodes, text, command }: Incident): Promise<FleetSnapshot> {
    const { shell, log } = this.#options
    const [errors, sent] = [this.#shoppers.errors, this.#events.length]
    await this.#until('a failed request', () => this.#shoppers.errors > errors)
    await this.#until('a problem', ({ problems }) => problems.length > 0, listedWithinMs)
    const matching = ({ problems }: FleetSnapshot): readonly Problem[] =>
      problems.filter((one) => text.test(one.text) && command.test(one.remedies[0]?.command ?? ''))
    const fleet = await this.#until(step, (snapshot) => matching(snapshot).length >= nodes)
    for (const { node, text: line } of fleet.problems) log(`${step}: ${node?.name}: ${line}`)
    await this.#checkViews(step, matching(fleet), text)
    const isPosted = (): boolean => this.#events.slice(sent).some(({ problems }) => problems)
    await this.#until('the webhook', isPosted, listedWithinMs)

    const [, ...args] = matching(fleet)[0]!.remedies[0]!.command.split(' ')
    log(`running ota-publish ${args.join(' ')}`)
    await shell.withKey(...args, ...(args[0] === 'rollback' ? ['--wait'] : []))
    log('the command has ended')
    return fleet
  }

  async #checkViews(step: string, problems: readonly Problem[], text: RegExp): Promise<void> {
    const { shell } = this.#options
    const metrics = await (await fetch(`${this.#url}metrics`)).text()
    for (const { node } of problems) {
      assert.ok(metrics.includes(`name="${node?.name}"`), `the metrics lack ${node?.name}`)
      const own = await readStatus(join(shell.folder, node!.name))
      assert.notDeepEqual(own?.problems ?? [], [], `${node?.name} lists no problem of its own`)
    }
    const first = this.#page.locator('.serving + *')
    await first.filter({ hasText: text }).waitFor()
    assert.equal(await first.getAttribute('aria-label'), 'Problems')
    await this.#screenshot(step)
    const lines = await shell.run('ota-publish', 'status')
    const status = lines.find(({ tag }) => tag === 'status')?.data as FleetSnapshot
    assert.match(status.problems[0]?.text ?? '', text)
  }

  async #untilCalm(step: string, version: string): Promise<void> {
    const isServed = (port: number): boolean => this.#shoppers.versions.get(port) === version
    await this.#until(`${version} on every node`, () => this.#ports.every(isServed))
    this.#options.log(`${step}: every node serves ${version}`)
    await this.#until('an empty list', ({ problems }) => problems.length === 0, 3 * MINUTE)
    await this.#page.getByRole('region', { name: 'Problems' }).waitFor({ state: 'detached' })
    await this.#screenshot(step)
    this.#options.log(`${step}: no problem is listed`)
  }

  /** A good release must not be listed at any time. */
  async #untilCompleted(version: string): Promise<void> {
    await this.#until(`the end of the rollout of ${version}`, ({ rollouts, problems }) => {
      assert.deepEqual(problems, [])
      return rollouts[0]?.label === version && rollouts[0].state === 'completed'
    })
  }

  async #screenshot(step: string): Promise<void> {
    await this.#page.screenshot({ path: join(this.#options.shell.folder, `${step}.png`) })
  }

  async #until(
    what: string,
    isDone: (fleet: FleetSnapshot) => boolean,
    timeoutMs = stepTimeoutMs
  ): Promise<FleetSnapshot> {
    let fleet: FleetSnapshot | undefined
    const poll = async (): Promise<boolean> => {
      const response = await fetch(`${this.#url}api/fleet`).catch(() => null)
      fleet = (await response?.json()) as FleetSnapshot | undefined
      return fleet !== undefined && isDone(fleet)
    }
    await waitFor(what, poll, { timeoutMs, everyMs: SECOND, signal: this.#options.shell.signal })
    return fleet!
  }
}
