/** A data node beside a service, which serves whatever its `activate` command loaded last. */
import { chmodSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import type { TestContext } from 'brittle'
import { DataNode, type DataSample } from './data-node.ts'
import { listenOnFreePort } from '../ports.ts'

export interface ServiceSample extends DataSample {
  /** Shell commands that end the `activate` command; null for plain data. */
  readonly script?: string | null
  readonly activate?: object
}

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
