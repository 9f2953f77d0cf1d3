import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { formatSize } from '../../../lib/core/base/units.ts'
import { readShadowReport } from '../../../lib/host/deploy/shadow/report.ts'
import { runningPid } from '../../../lib/host/launcher/process/pid-files.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { layersOf } from '../../support/host/images/layout.ts'
import type { Cluster } from '../acceptance/cluster.ts'
import { Load } from '../acceptance/load.ts'
import { versions, type ImageService } from './services.ts'

/** Takes a service through a good image, a bad one and a kill -9 in a handover, all under load. */
export class ImageScenario {
  readonly #cluster: Cluster
  readonly #service: ImageService
  readonly #log: (text: string) => void
  #loads: readonly Load[] = []
  /** The only release that nodes may quarantine. */
  #bad: string | null = null

  constructor(cluster: Cluster, service: ImageService, log: (text: string) => void) {
    this.#cluster = cluster
    this.#service = service
    this.#log = log
  }

  async run(): Promise<void> {
    const cluster = this.#cluster
    for (const version of Object.values(versions))
      this.#service.build(this.#layout(version), version)
    await cluster.writePlan('3s', { closingWait: '4s', analysis: 'off' })
    await this.#release(versions.first)
    await this.#until('the first installation', () => cluster.allRun(versions.first))
    this.#loads = cluster.nodes.map(({ port }) => new Load(this.#service.client, port))
    try {
      await this.#verify('installed', versions.first)
      await this.#upgrade()
      await this.#halt()
      await this.#killInHandover()
    } finally {
      await Promise.all(this.#loads.map((load) => load.stop()))
    }
  }

  async #upgrade(): Promise<void> {
    const release = await this.#release(versions.good)
    await this.#verify('upgraded to', versions.good)
    for (const { home } of this.#cluster.nodes) {
      const report = await readShadowReport(realDisk(), home, release)
      assert.deepEqual([report?.shadow, report?.phoneHome], ['pass', 'pass'])
    }
    if (this.#service.updatesLibrary) this.#compareDownloads()
  }

  #compareDownloads(): void {
    const { nodes } = this.#cluster
    const known = new Set(layersOf(this.#layout(versions.first)).map(({ digest }) => digest))
    const changed = layersOf(this.#layout(versions.good)).filter(({ digest }) => !known.has(digest))
    const layerBytes = changed.reduce((sum, { size }) => sum + size, 0)
    const bytes = Math.max(...nodes.map(({ home }) => lastDownloadBytes(`${home}.log`)))
    const share = `${((100 * bytes) / layerBytes).toFixed(1)} %`
    const layers = `${formatSize(layerBytes)} of changed gzip layers`
    this.#log(`the library update downloaded at most ${formatSize(bytes)}, ${share} of ${layers}`)
    assert.ok(bytes > 0 && bytes <= layerBytes / 10, 'the download is too large')
  }

  async #halt(): Promise<void> {
    const { nodes } = this.#cluster
    const { failsLive } = this.#service
    // The canary must fail before the next node's turn.
    await this.#cluster.writePlan('2m', { analysis: 'off' })
    this.#bad = await this.#release(versions.bad)
    await this.#until('the halt', () =>
      nodes.every(({ status }) => status?.rollout?.phase === 'halted')
    )
    const exposed = this.#loads.filter((load) => load.versionsSeen.has(versions.bad))
    assert.equal(exposed.length, failsLive ? 1 : 0, 'nodes on which the bad image served')
    await this.#verify('halted a bad image, and stayed on', versions.good, exposed)
  }

  async #killInHandover(): Promise<void> {
    const cluster = this.#cluster
    await cluster.writePlan('3s', { closingWait: '4s', analysis: 'off' })
    // The command waits for a seed, and meanwhile the rollout begins.
    const [second] = await Promise.all([
      this.#killTwoNodes(),
      this.#release(versions.last, '--supersedes', String(this.#bad))
    ])
    await this.#verify(
      'recovered and upgraded to',
      versions.last,
      this.#loads.slice(second, second + 1)
    )
    await this.#until(
      'one link for each node',
      () => Object.keys(networkInterfaces()).length === 1 + cluster.nodes.length
    )
  }

  /** Kills one node's daemon, and then another's daemon and launcher. Returns that second node. */
  async #killTwoNodes(): Promise<number> {
    const first = await this.#nextHandover(-1)
    this.#killDaemon(first)
    const second = await this.#nextHandover(first)
    this.#killDaemon(second)
    await this.#cluster.killAndRestart(second)
    this.#log(`killed the daemon of n${first}, and the daemon and launcher of n${second}`)
    return second
  }

  /** Resolves with a node that is starting the new version, or has it on trial. */
  async #nextHandover(except: number): Promise<number> {
    const find = (): number =>
      this.#cluster.nodes.findIndex(
        ({ status }, index) =>
          index !== except && ['cutover', 'trial'].includes(status?.state ?? '')
      )
    await this.#until('a handover', () => find() >= 0)
    return find()
  }

  #killDaemon(index: number): void {
    const pid = runningPid(join(String(this.#cluster.nodes[index]?.home), 'run', 'pids'), 'daemon')
    assert.ok(pid !== null, 'the daemon does not run')
    process.kill(pid, 'SIGKILL')
  }

  /** Only requests to the `interrupted` nodes may have failed since the last call. */
  async #verify(step: string, version: string, interrupted: readonly Load[] = []): Promise<void> {
    const loads = this.#loads
    await this.#until(
      `${version} on all nodes`,
      () => this.#cluster.allRun(version) && loads.every((load) => load.version === version)
    )
    for (const load of loads) await load.verify()
    const excused = interrupted.flatMap((load) => load.failures.splice(0))
    assert.deepEqual(loads.flatMap((load) => load.failures).slice(0, 10), [])
    const writes = loads.flatMap((load) => load.acknowledged).length
    const failed =
      interrupted.length === 0
        ? 'no request failed'
        : `${excused.length} requests failed, all on the interrupted node`
    this.#log(`${step} ${version}: ${writes} writes acknowledged, none lost; ${failed}`)
  }

  async #release(version: string, ...flags: readonly string[]): Promise<string> {
    const release = await this.#cluster.release(this.#layout(version), ...flags)
    this.#log(`published ${version}`)
    return release
  }

  /** Fails at once if a node rejects a good image. */
  async #until(what: string, condition: () => boolean): Promise<void> {
    await this.#cluster.until(what, () => {
      this.#cluster.checkQuarantines(what, [this.#bad])
      return condition()
    })
  }

  #layout(version: string): string {
    return join(this.#cluster.shell.folder, version)
  }
}

function lastDownloadBytes(log: string): number {
  const lines = readFileSync(log, 'utf8').match(/"fetched".*"bytes":\d+/g) ?? []
  return Number(/\d+$/.exec(lines.at(-1) ?? '')?.[0])
}
