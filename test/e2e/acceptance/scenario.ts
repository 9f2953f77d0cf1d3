import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Cluster } from './cluster.ts'
import { Load } from './load.ts'
import type { Service } from './services.ts'

interface ScenarioOptions {
  readonly cluster: Cluster
  readonly service: Service
  /** The user that the app must run as. */
  readonly appUid: number
  readonly log: (text: string) => void
}

/** Takes one service through a failed upgrade, a good upgrade and a rollback, all under load. */
export class Scenario {
  readonly #options: ScenarioOptions
  readonly #faultFile: string
  #loads: readonly Load[] = []
  /** Releases that nodes are expected to quarantine. */
  readonly #withdrawn = new Set<string>()

  constructor(options: ScenarioOptions) {
    this.#options = options
    this.#faultFile = join(options.cluster.shell.folder, 'fault')
  }

  async run(): Promise<void> {
    const { cluster, service } = this.#options
    const [from, to] = service.versions
    try {
      for (const version of service.versions) await service.build(this.#tree(version), version)
      await this.#release(from, 'good')
      await this.#untilRunning(from)
      this.#loads = cluster.nodes.map(({ port }) => new Load(service.client, port))
      await this.#verify('installed', from)

      const faulty = await this.#failOnCanary(to)
      await this.#verify('rolled back automatically to', from)

      const upgrade = await this.#release(to, 'good', '--supersedes', faulty)
      await this.#verify('upgraded to', to)

      // The operator rolls back one node, and the publisher the other two.
      this.#withdrawn.add(upgrade)
      await cluster.shell.run('ota-node', 'rollback', '--home', 'n0')
      await this.#until('the rollback', () => this.#loads[0]?.version === from)
      await cluster.abort(upgrade)
      await this.#verify('rolled back on request to', from)
    } finally {
      await writeFile(join(cluster.shell.folder, 'status.json'), JSON.stringify(cluster.nodes))
      await Promise.all(this.#loads.map((load) => load.stop()))
    }
    for (const load of this.#loads) await load.verify()
    const failures = this.#loads.flatMap((load) => load.failures)
    assert.ok(failures.length === 0, `requests failed:\n${failures.slice(0, 20).join('\n')}`)
  }

  /** Publishes a release that turns unhealthy once it has acknowledged writes. */
  async #failOnCanary(version: string): Promise<string> {
    const release = await this.#release(version, 'faulty')
    const label = `${version}+faulty`
    const { nodes } = this.#options.cluster
    await this.#until('the canary', () => this.#loads.some((load) => load.version === label))
    this.#withdrawn.add(release)
    await this.#until('the halt', () => {
      // The canary retries once, and that attempt must also serve before it fails.
      const isServing = nodes.some(
        ({ status }, index) => status?.state === 'trial' && this.#loads[index]?.version === label
      )
      if (isServing) writeFileSync(this.#faultFile, '')
      else rmSync(this.#faultFile, { force: true })
      return nodes.every(({ status }) => status?.rollout?.phase === 'halted')
    })
    const exposed = this.#loads.filter((load) => load.versionsSeen.has(label))
    assert.ok(exposed.length < nodes.length, 'the faulty release reached every node')
    return release
  }

  async #release(version: string, kind: 'good' | 'faulty', ...flags: string[]): Promise<string> {
    const { cluster, service, log } = this.#options
    const isFaulty = kind === 'faulty'
    const label = isFaulty ? `${version}+faulty` : version
    const base = service.manifest(label)
    const manifest = {
      ota: 1,
      name: 'service',
      version: label,
      listen: [{ name: 'main', default: '127.0.0.1:8080' }],
      ...base,
      env: { ...base.env, ...(isFaulty && { FAULT_FILE: this.#faultFile }) },
      health: { ...base.health, interval: 0.5, ...(isFaulty && { badFor: 2 }) },
      // The faulty release keeps the default trial length, so the fault always falls within it.
      handover: { ...base.handover, ...(!isFaulty && { warm: 1, observe: 2 }) },
      shadow: { window: 1 }
    }
    await writeFile(join(this.#tree(version), 'ota.json'), JSON.stringify(manifest))
    await cluster.writePlan(isFaulty ? '2m' : '6s')
    const release = await cluster.release(this.#tree(version), ...flags)
    log(`published ${label}`)
    return release
  }

  async #verify(step: string, version: string): Promise<void> {
    const { cluster, appUid, log } = this.#options
    const loads = this.#loads
    await this.#untilRunning(version)
    await this.#until(`writes to ${version}`, () => loads.every((load) => load.version === version))
    for (const load of loads) await load.verify()
    for (const { status } of cluster.nodes) {
      const app = await readFile(`/proc/${status?.app?.pid}/status`, 'utf8')
      assert.equal(Number(/^Uid:\s+(\d+)/m.exec(app)?.[1]), appUid, 'the app has the wrong user')
      assert.deepEqual(status?.alarms, [])
    }
    const writes = loads.flatMap((load) => load.acknowledged).length
    const failed = loads.flatMap((load) => load.failures).length
    log(`${step} ${version}: ${writes} writes acknowledged, none lost; ${failed} requests failed`)
  }

  async #untilRunning(version: string): Promise<void> {
    await this.#until(`${version} on all nodes`, () => this.#options.cluster.allRun(version))
  }

  /** Fails at once if a node rejects a healthy release. */
  async #until(what: string, condition: () => boolean): Promise<void> {
    const { cluster } = this.#options
    await cluster.until(what, () => {
      cluster.checkQuarantines(what, [...this.#withdrawn])
      return condition()
    })
  }

  #tree(version: string): string {
    return join(this.#options.cluster.shell.folder, version)
  }
}
