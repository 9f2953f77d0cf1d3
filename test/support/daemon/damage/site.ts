/** Real launchers and daemons inside the test process, which is much cheaper than spawning them. */
import type { TestContext } from 'brittle'
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { request, type IncomingMessage } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Facts } from '../../../../lib/core/base/errors.ts'
import { readConfig } from '../../../../lib/host/config/read-config.ts'
import { callDaemon } from '../../../../lib/net/control/client.ts'
import { runDaemon } from '../../../../lib/daemon/run/run-daemon.ts'
import type { NodeStatus } from '../../../../lib/daemon/status/node-status.ts'
import { Launcher } from '../../../../lib/host/launcher/launcher.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { useFastKeyDerivation } from '../../cli/in-process-cli.ts'
import { runNodeCli, type NodeCliResult } from '../../cli/node-cli.ts'
import { OfflinePublisher } from '../../cli/offline-nodes.ts'
import { repoRoot } from '../../paths.ts'
import { reservePort } from '../../ports.ts'
import { waitFor } from '../../wait.ts'
import { killProcesses } from '../running-node.ts'

/** Responds with its version, parameter and data, each read from a file of its own. */
const server = `const fs = require('fs')
const read = (path) => fs.readFileSync(path, 'utf8')
const data = process.env.OTA_STATE_DIR + '/data'
const label = read('lib/version') + ' ' + JSON.parse(read(process.env.OTA_PARAMS_FILE)).word
fs.appendFileSync(data, '')
require('http').createServer((_, reply) => reply.end(label + ' ' + read(data))).listen(process.env.PORT, '127.0.0.1')
`

export class SiteNode {
  readonly home: string
  readonly events: { readonly event: string; readonly facts: Facts }[] = []
  #port = 0
  #failure: Error | null = null
  #stop = async (): Promise<void> => {}

  constructor(home: string) {
    this.home = home
  }

  async start(swarm: object = {}, mirrors: readonly string[] = []): Promise<void> {
    const { home } = this
    this.#port = await reservePort()
    this.#failure = null
    this.events.length = 0
    const flags = {
      app: { listen: [`http=tcp:127.0.0.1:${this.#port}`] },
      swarm: { host: '127.0.0.1', bootstrap: 'none', ...swarm },
      mirrors: { urls: mirrors }
    }
    const file = join(home, 'ota-node.toml')
    const read = async () => await readConfig({ file, named: false, env: {}, flags })
    const log = (event: string, facts: Facts = {}) => void this.events.push({ event, facts })
    const launcher = new Launcher({ home, daemon: ['sleep', '600'], allowContainer: [] }, log)
    await launcher.start()
    const abort = new AbortController()
    const { signal } = abort
    const supervise = async (): Promise<void> => {
      while (!signal.aborted) {
        const { config, origins } = await read()
        const settings = {
          mistake: async () => null,
          isCorrected: async () => false,
          warnings: async () => []
        }
        const options = { log, signal, rest: null, origins, readConfig: read, settings }
        await runDaemon(home, config, options)
      }
    }
    const daemon = supervise().catch((error: unknown) => void (this.#failure = error as Error))
    this.#stop = async () => {
      abort.abort()
      await daemon
      await launcher.stop()
    }
    await this.until('the daemon', () => this.logged('ready') !== undefined)
  }

  async stop(): Promise<void> {
    await this.#stop()
  }

  logged(name: string): Facts | undefined {
    return this.events.findLast(({ event }) => event === name)?.facts
  }

  read(path: string): string {
    return readFileSync(join(this.home, path), 'utf8')
  }

  async command(...argv: readonly string[]): Promise<NodeCliResult> {
    return await runNodeCli([...argv, '--home', this.home, '--json'])
  }

  async must(...argv: readonly string[]): Promise<void> {
    const { exit, stdout } = await this.command(...argv)
    if (exit !== 0) throw new Error(`${argv.join(' ')}: ${stdout}`)
  }

  /** Null while the daemon is down. */
  async status(): Promise<NodeStatus | null> {
    const call = callDaemon(join(this.home, 'run', 'ctl.sock'), { method: 'GET', path: '/status' })
    return (await call.catch(() => null)) as NodeStatus | null
  }

  /** Waits until the app gives this response and no upgrade is in progress. */
  async serves(text: string): Promise<void> {
    const get = async (): Promise<string> => {
      const options = { signal: AbortSignal.timeout(2_000), agent: false }
      const reply = await new Promise<IncomingMessage>((resolve, reject) => {
        request(`http://127.0.0.1:${this.#port}`, options, resolve).on('error', reject).end()
      })
      return (await reply.toArray()).join('')
    }
    await this.until(
      `the response "${text}"`,
      async () =>
        (await get().catch(() => null)) === text && (await this.status())?.state === 'idle'
    )
  }

  /** Throws the daemon's error if it has failed. */
  async until(what: string, isMet: () => unknown, timeoutMs = 120_000): Promise<void> {
    const poll = async (): Promise<boolean> => {
      if (await isMet()) return true
      if (this.#failure !== null) throw this.#failure
      return false
    }
    const details = (): string => JSON.stringify(this.events.slice(-8))
    await waitFor(what, poll, { timeoutMs, everyMs: 100, details })
  }
}

/** A publisher with an invite, and the homes of its nodes. */
export class Site {
  readonly publisher: OfflinePublisher
  readonly invite: string
  readonly #root: string
  readonly #nodes: SiteNode[] = []

  private constructor(root: string, publisher: OfflinePublisher) {
    this.#root = root
    this.publisher = publisher
    this.invite = publisher.signers.file('site.invite')
  }

  static async create(t: TestContext): Promise<Site> {
    useFastKeyDerivation()
    const root = mkdtempSync(join(tmpdir(), 'upswell-damage-'))
    const site = new Site(root, await OfflinePublisher.create(root, []))
    site.publisher.plan = { plan: 'small', shadow: { policy: 'off' }, undoSpread: '1s' }
    await site.publisher.signers.must('a', 'invite', '--slots', '1000', '-o', site.invite, '--yes')
    // brittle exits without running teardowns when a test throws.
    const kill = (): void => site.#nodes.forEach(({ home }) => killProcesses(home))
    process.once('exit', kill)
    t.teardown(async () => {
      for (const node of site.#nodes) await node.stop()
      process.off('exit', kill)
      await realDisk().remove(root)
    })
    return site
  }

  /** Publishes a release and returns the path of its bundle. */
  async release(version: string): Promise<string> {
    const folder = join(this.#root, version)
    cpSync(join(repoRoot, 'fixtures/apps/good/ota.json'), join(folder, 'ota.json'))
    const base = JSON.parse(readFileSync(join(folder, 'ota.json'), 'utf8')) as { handover: object }
    const params = { word: { type: 'text', max: 8, default: 'none' } }
    const handover = { ...base.handover, warm: 0.1, observe: 0.1 }
    const files = {
      'ota.json': JSON.stringify({
        ...base,
        version,
        params,
        handover,
        start: ['node', 'server.cjs']
      }),
      'params.json': '{"word":"has"}',
      'server.cjs': server,
      'lib/version': version
    }
    mkdirSync(join(folder, 'lib'))
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
    await this.publisher.commit(`r${version}`, folder)
    await this.publisher.signers.must('a', 'export', '-o', `${folder}.bundle`)
    return `${folder}.bundle`
  }

  /** A new home: empty, or a copy of `original`. */
  node(original?: SiteNode): SiteNode {
    const node = new SiteNode(join(this.#root, `n${this.#nodes.length}`))
    if (original !== undefined)
      execFileSync('cp', ['-a', '--no-preserve=links', original.home, node.home])
    this.#nodes.push(node)
    return node
  }

  /** A running node in slot 1 that responds with `1.0.0 has data`. */
  async install(): Promise<{ readonly node: SiteNode; readonly bundle: string }> {
    const [node, bundle] = [this.node(), await this.release('1.0.0')]
    await node.must('join', this.invite, '--slot', '1')
    await node.must('import', bundle)
    await node.start()
    await node.serves('1.0.0 has ')
    writeFileSync(join(node.home, 'state/live/data'), 'data')
    return { node, bundle }
  }
}
