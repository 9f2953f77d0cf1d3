/** A test host that installs data releases, alone or beside a service that they activate. */
import { existsSync, readFileSync, chmodSync, writeFileSync } from 'node:fs'
import { chmod, mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestContext } from 'brittle'
import { createServer } from 'node:http'
import { writeTree } from '../core/artifact/trees.ts'
import type { CustomRelease } from './test-daemon.ts'
import { TestHost } from './test-host.ts'
import { listenOnFreePort } from '../ports.ts'

export interface DataSample {
  /** A shell command. */
  readonly validate?: string
  readonly timeout?: number
  readonly trialMs?: number
  /** More fields of `ota.json`, and more files. */
  readonly ota?: object
  readonly files?: Readonly<Record<string, string>>
}

/** The id of the sample whose page has this letter. */
export function dataId(letter: string): string {
  return `${'w'.repeat(51)}${letter}`
}

export class DataNode extends TestHost {
  /** `samples` are named by a letter, which is also the content of their file `page`. */
  static async create(
    t: TestContext,
    samples: Readonly<Record<string, DataSample>>
  ): Promise<DataNode> {
    const root = await t.tmp()
    await chmod(root, 0o755)
    const laid = new Map<string, CustomRelease>()
    for (const [letter, { validate, timeout, trialMs = 0, ...more }] of Object.entries(samples)) {
      const hook = validate === undefined ? undefined : { run: ['sh', 'check.sh'], timeout }
      const ota = JSON.stringify({ ota: 1, name: 'site', validate: hook, ...more.ota })
      const files = { 'ota.json': ota, page: letter, 'check.sh': validate ?? '', ...more.files }
      const folder = await writeTree(join(root, letter), files)
      laid.set(dataId(letter), { folder, kind: 'code', trialMs })
    }
    const node = new DataNode(t, join(root, 'home'), { laid })
    await mkdir(node.home, { mode: 0o700 })
    return node
  }

  /** What a reader of the stable path sees. */
  get page(): string | null {
    const path = join(this.home, 'data', 'page')
    return existsSync(path) ? readFileSync(path, 'utf8') : null
  }

  /** Upgrades, and waits for the attempt to end. */
  async install(release: string): Promise<void> {
    await this.daemon.upgradeTo(release)
    await this.settle()
  }

  /** Offers a release that the node refuses before its turn. */
  async refuse(release: string): Promise<void> {
    const { reports } = this.daemon
    const count = reports.length
    this.daemon.dispatch({ tag: 'set-target', release, kind: 'code' })
    await this.daemon.until(() => reports.length > count)
  }

  /** Waits until at most one slot is in use and no operation is under way. */
  async settle(): Promise<void> {
    await this.daemon.until(({ op, slots }) => op === null && !(slots.a && slots.b))
    await this.daemon.deployer.idle()
  }
}

export interface ServiceSample extends DataSample {
  /** Shell commands that end the `activate` command; null for plain data. */
  readonly script?: string | null
  readonly activate?: object
}

/** A data node beside a service, which serves whatever its `activate` command loaded last. */
export class ServiceNode {
  readonly node: DataNode
  /** The pages with which the service fails its probe. */
  readonly broken: Set<string>
  readonly #log: string

  private constructor(node: DataNode, log: string, broken: Set<string>) {
    this.node = node
    this.#log = log
    this.broken = broken
  }

  static async create(
    t: TestContext,
    samples: Readonly<Record<string, ServiceSample>>
  ): Promise<ServiceNode> {
    const folder = await t.tmp()
    const log = join(folder, 'loaded')
    writeFileSync(log, '')
    chmodSync(folder, 0o777)
    chmodSync(log, 0o666)
    const broken = new Set<string>()
    const server = createServer(({ url }, response) => {
      const page = readFileSync(log, 'utf8').at(-1) ?? '-'
      response.statusCode = url === '/health' && broken.has(page) ? 503 : 200
      response.end(`page ${page.codePointAt(0)}\n`)
    })
    const port = await listenOnFreePort(server)
    t.teardown(() => void server.close())
    const service = {
      startTimeout: 60,
      handover: { observe: 0 },
      listen: [{ name: 'http', default: `0.0.0.0:${port}` }],
      health: { probe: { http: 'http:/health' }, interval: 0.1, badFor: 0.3 },
      'x-upswell-metrics': { http: 'http:/m', interval: 0.1, read: { page: { gauge: 'page' } } }
    }
    const toData = ({ script = '', activate, ...sample }: ServiceSample): DataSample => {
      if (script === null) return sample
      const load = `DIR=${folder}\n(cat ../../data/page 2>/dev/null || printf -- -) >> ${log}`
      const ota = { ...service, activate: { run: ['sh', 'load.sh'], ...activate }, ...sample.ota }
      return { ...sample, ota, files: { 'load.sh': `${load}\n${script}` } }
    }
    const entries = Object.entries(samples).map(([name, one]) => [name, toData(one)] as const)
    return new ServiceNode(await DataNode.create(t, Object.fromEntries(entries)), log, broken)
  }

  /** The page that each run of a command found behind the link; `-` if there was none. */
  get loaded(): string {
    return readFileSync(this.#log, 'utf8')
  }

  /** A file in `$DIR` of the commands. */
  file(name: string): string {
    return join(this.#log, '..', name)
  }

  /** Waits until `release` is committed and healthy. */
  async untilServing(release: string): Promise<void> {
    await this.node.daemon.until(
      ({ op, pointer, slots, live }) =>
        op === null && pointer?.release === release && slots[live]?.status === 'healthy'
    )
    await this.node.settle()
  }
}
