import { join, resolve } from 'node:path'
import { toText, alloc } from '../../core/base/bytes.ts'
import { errorMessage, isOtaError } from '../../core/base/errors.ts'
import type { Log } from '../../core/base/ports.ts'
import { realDisk } from '../../host/system/disk.ts'
import { checkDaemon, prepareSelfUpdateHome } from '../../host/deploy/self-update-home.ts'
import { hasSelfUpdate } from '../../host/config/app-settings.ts'
import type { NodeConfig } from '../../host/config/schema.ts'
import { noLocalApp, type LocalApp } from '../../host/deploy/spec/runspec.ts'
import type { Node } from '../node/node.ts'
import { ResourceGroup, openDaemonContext, type DaemonContext } from '../context/context.ts'
import { hostFacts, openNode } from '../assembly/open-node.ts'
import { selfUpdateView, type SelfUpdateView } from '../status/self-update-view.ts'
import type { Own } from '../../net/replica/replication.ts'

const noJail = { tag: 'none', why: 'a daemon is not run in a jail' } as const

/**
 * Updates the daemon by running a second `Node` in the nested home `self`, whose app is the daemon
 * itself. A failure here leaves the real app and the current daemon running.
 */
export class SelfUpdater {
  readonly #home: string
  readonly #config: NodeConfig
  readonly #log: Log
  #resources: ResourceGroup | null = null
  #node: Node | null = null
  #packaged = ''
  #error: string | null = null

  constructor(home: string, config: NodeConfig, log: Log) {
    this.#home = join(home, 'self')
    this.#config = config
    this.#log = (event, fields = {}) => log(event, { ...fields, of: 'self' })
  }

  /** Joins the self-update network, if configured. Errors are reported by `view`. */
  async open(isShutdown = (): boolean => false): Promise<void> {
    if (!hasSelfUpdate(this.#config)) return
    const resources = new ResourceGroup(async (own) => await this.#open(own, isShutdown))
    this.#resources = resources
    await resources.ready().catch((error: unknown) => this.#onError(error))
  }

  async close(): Promise<void> {
    await this.#resources?.close()
  }

  /** Returns the status, or null if self-update is not configured. */
  async view(): Promise<SelfUpdateView | null> {
    if (!hasSelfUpdate(this.#config)) return null
    const status = await this.#node?.status()
    const view = status && selfUpdateView(this.#home, this.#packaged, status)
    return { ...(view ?? { ...openingView, home: this.#home }), fault: this.#error }
  }

  async #open(own: Own, isShutdown: () => boolean): Promise<void> {
    const disk = realDisk()
    await prepareSelfUpdateHome(disk, this.#home, hostFacts)
    this.#packaged = toText((await disk.read(join(this.#home, 'packaged'))) ?? alloc(0)).trim()
    const context = await openSelfUpdateContext(join(this.#home, '..'), this.#config, this.#log)
    this.#node = await openNode(context, {
      own,
      local: daemonAppSettings,
      isShutdown,
      isSelfUpdate: true,
      onFatal: (error) => this.#onError(error),
      deployer: {
        check: async (tree) => await checkDaemon(disk, tree),
        capabilities: { jail: async () => noJail, watches: async () => null }
      },
      self: async () => null
    })
  }

  #onError(error: unknown): void {
    if (this.#resources?.closing) return
    const text = errorMessage(error)
    this.#error = text
    this.#log('own-network-failed', { code: isOtaError(error) ? error.code : null, text })
    // Release the lock, which would otherwise block the next start.
    void this.#resources?.close()
  }
}

/** Opens the nested home, given the main home and its configuration. */
export async function openSelfUpdateContext(
  mainHome: string,
  config: NodeConfig,
  log: Log
): Promise<DaemonContext> {
  const own = selfUpdateConfig(mainHome, config)
  return await openDaemonContext(join(mainHome, 'self'), own, log, { mainHome })
}

const openingView = { network: null, running: null, state: 'opening', next: null, quarantine: [] }

/**
 * Derives the self-update network's configuration from `[self]` and the machine-wide settings.
 * App-specific settings do not apply.
 */
function selfUpdateConfig(home: string, config: NodeConfig): NodeConfig {
  const { self, swarm, mirrors, limits, app, hooks, policy } = config
  // A fixed port is already in use by the app's network.
  const dataPort = swarm.dataPort === 'off' ? 'off' : 'any'
  // This network's publisher need not be the operator.
  const status = policy.status === 'off' ? 'off' : 'anonymous'
  return {
    name: null,
    network: self.network,
    invite: self.invite === null ? null : resolve(home, self.invite),
    slot: self.slot,
    level: self.level,
    channel: self.channel,
    app: { ...app, user: null },
    // Never restart the daemon just to serve as a control.
    policy: {
      ...policy,
      approve: 'none',
      attest: 0,
      build: false,
      tier: 0,
      shamRestart: 'no',
      status,
      shareFailures: 'off'
    },
    swarm: {
      ...swarm,
      port: 0,
      tcp: 0,
      dataPort,
      rendezvous: false,
      relay: false,
      peers: self.peers
    },
    // Other homes also keep their self-update network in `self`.
    mirrors: { urls: self.mirrors, homes: mirrors.homes.map((other) => join(other, 'self')) },
    limits,
    hooks,
    self: { ...self, network: null, invite: null }
  }
}

/** A daemon gets a trial but no shadow, because it needs the network and the launcher. */
const daemonAppSettings: LocalApp = {
  ...noLocalApp,
  handover: 'exclusive',
  shadow: 'off',
  phoneHome: 'off'
}
