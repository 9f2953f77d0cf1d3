import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from '../cluster.ts'
import { Load } from '../load.ts'
import { versions, type ProductionService } from './service.ts'

interface ScenarioOptions {
  readonly cluster: Cluster
  readonly service: ProductionService
  /** The user that the app and its release command must run as. */
  readonly appUid: number
  readonly log: (text: string) => void
}

/** Longer than a crash loop or failing probes take to count as a failure. */
const databaseLateMs = 25_000

/**
 * Takes a service through three upgrades, a restart of all nodes before their database, and a
 * rollback. Uploads continue throughout, except during the restart.
 */
export class ProductionScenario {
  readonly #options: ScenarioOptions
  #loads: readonly Load[] = []
  /** The only release that nodes may quarantine. */
  #broken: string | null = null

  constructor(options: ScenarioOptions) {
    this.#options = options
  }

  async run(): Promise<void> {
    const { cluster, service } = this.#options
    const [first, second, third, fourth] = versions
    try {
      await service.database.start()
      await cluster.writePlan('3s', { closingWait: '4s', analysis: 'off' })
      await cluster.release(await this.#build(first))
      await this.#untilRunning(first)
      this.#loads = cluster.nodes.map(({ port }) => new Load(service.client, port, { writers: 1 }))
      await this.#verify('installed', first)
      await this.#upgrade(second)
      await this.#upgrade(third)
      await this.#failMigration(fourth, third)
      await this.#upgrade(fourth)
      await this.#restartBeforeDatabase(fourth)
      await cluster.rollBack()
      await this.#verify('rolled back to', third)
      await this.#checkReleaseCommands()
    } finally {
      await writeFile(join(cluster.shell.folder, 'status.json'), JSON.stringify(cluster.nodes))
      await Promise.all(this.#loads.map((load) => load.stop()))
      await service.database.stop()
    }
    this.#checkRequests()
    for (const { home } of cluster.nodes) {
      assert.match(await readFile(join(home, 'log', 'app.log'), 'utf8'), service.logged)
    }
  }

  async #upgrade(version: string): Promise<void> {
    await this.#options.cluster.release(await this.#build(version))
    await this.#verify('upgraded to', version)
    await this.#untilPhase(version, 'completed')
  }

  async #failMigration(version: string, running: string): Promise<void> {
    const { cluster, service } = this.#options
    if (service.migrations === undefined) return
    const label = `${version}+broken`
    const folder = await this.#build(label)
    const output = await service.migrations.break(folder)
    const pids = () => cluster.nodes.map(({ status }) => status?.app?.pid)
    const before = pids()
    this.#broken = await cluster.release(folder)
    await this.#untilPhase(label, 'halted')
    const failures = cluster.nodes.flatMap(({ status }) => status?.failures ?? [])
    const [failure, ...others] = failures.filter(({ release }) => release === this.#broken)
    assert.match(failure?.output ?? '', output)
    assert.deepEqual(others, [], 'the release command ran on a second node')
    assert.deepEqual(pids(), before, 'the running version was disturbed')
    await this.#verify('halted by a failed migration, still on', running)
  }

  async #restartBeforeDatabase(version: string): Promise<void> {
    const { cluster, service } = this.#options
    await Promise.all(this.#loads.map((load) => load.stop()))
    await cluster.stopNodes()
    await service.database.stop()
    await cluster.startNodes()
    await sleep(databaseLateMs, undefined, { signal: cluster.shell.signal })
    await service.database.start()
    await this.#untilRunning(version)
    for (const load of this.#loads) load.resume()
    await this.#until('the alarms of the outage to clear', () =>
      cluster.nodes.every(({ status }) => status?.alarms.length === 0)
    )
    await this.#verify('restarted before the database, still on', version)
  }

  /** Once per node and version, as the app's user, and the first run alone. Not for the rollback. */
  async #checkReleaseCommands(): Promise<void> {
    const { cluster, service, appUid } = this.#options
    const runs = await service.migrations?.runs()
    for (const version of runs === undefined ? [] : versions) {
      const lines = runs?.filter((line) => line.startsWith(`${version} `)) ?? []
      assert.deepEqual(lines.slice(0, 2), [`${version} start ${appUid}`, `${version} end`])
      assert.equal(lines.length, 2 * cluster.nodes.length, `runs of the command of ${version}`)
    }
  }

  async #build(version: string): Promise<string> {
    const { cluster, service } = this.#options
    const folder = join(cluster.shell.folder, version)
    const fields = await service.build(folder, version)
    const otaJson = {
      ota: 1,
      name: 'service',
      version,
      listen: [{ name: 'main', default: '127.0.0.1:8080' }],
      state: { class: 'external' },
      ...fields,
      handover: { ...fields.handover, warm: 1, observe: 2 },
      // One upgrade shows that the service copes with a shadow.
      shadow: version === versions[1] ? { window: 1 } : { policy: 'off' },
      ...(version !== versions[1] && { network: { policy: 'off' } })
    }
    await writeFile(join(folder, 'ota.json'), JSON.stringify(otaJson))
    return folder
  }

  async #verify(step: string, version: string): Promise<void> {
    const { cluster, log } = this.#options
    const loads = this.#loads
    await this.#untilRunning(version)
    const counts = loads.map(({ acknowledged }) => acknowledged.length)
    await this.#until(`uploads to ${version}`, () =>
      loads.every(
        (load, i) => load.version === version && load.acknowledged.length > (counts[i] ?? 0)
      )
    )
    for (const load of loads) await load.verify()
    for (const { status } of cluster.nodes) assert.deepEqual(status?.alarms, [])
    const uploads = loads.flatMap((load) => load.acknowledged).length
    log(`${step} ${version}: ${uploads} uploads acknowledged, none lost; no request failed`)
  }

  #checkRequests(): void {
    const failures = this.#loads.flatMap((load) => load.failures)
    assert.ok(failures.length === 0, `requests failed:\n${failures.slice(0, 20).join('\n')}`)
  }

  async #untilPhase(label: string, phase: 'completed' | 'halted'): Promise<void> {
    await this.#until(`the rollout of ${label} to be ${phase}`, () =>
      this.#options.cluster.nodes.every(
        ({ status }) => status?.rollout?.label === label && status.rollout.phase === phase
      )
    )
  }

  async #untilRunning(version: string): Promise<void> {
    await this.#until(`${version} on all nodes`, () => this.#options.cluster.allRun(version))
  }

  /** Fails at once if a request fails or a node rejects a healthy release. */
  async #until(what: string, condition: () => boolean): Promise<void> {
    const { cluster } = this.#options
    await cluster.until(what, () => {
      cluster.checkQuarantines(what, [this.#broken])
      this.#checkRequests()
      return condition()
    })
  }
}
