import { join } from 'node:path'
import { toText } from '../../../base/bytes.ts'
import { errorMessage, isOtaError } from '../../../base/errors.ts'
import type { Log } from '../../../base/ports.ts'
import { realDisk } from '../../../host/disk.ts'
import { checkDaemon, layOwnHome } from '../../../host/own/foundation.ts'
import type { Node } from '../../../node/node.ts'
import { hasOwn } from '../config/own.ts'
import type { NodeConfig } from '../config/schema.ts'
import { Parts, readGround } from '../ground.ts'
import { facts, openParts } from '../parts/open.ts'
import { ownApp, ownConfig } from './config.ts'
import { ownView, type OwnView } from './view.ts'

const noJail = { tag: 'none', why: 'a daemon is tried by running it' } as const

/**
 * The network of the daemon itself: a second home below this one, led by the same conductor, in
 * which the daemon is the app. Whatever is wrong with it, the app of this node is not touched, and
 * the daemon stays the one that it is.
 */
export class OwnNetwork {
  readonly #home: string
  readonly #config: NodeConfig
  readonly #log: Log
  #parts: Parts | null = null
  #node: Node | null = null
  #packaged = ''
  #fault: string | null = null

  constructor(home: string, config: NodeConfig, log: Log) {
    this.#home = join(home, 'self')
    this.#config = config
    this.#log = (event, told = {}) => log(event, { ...told, of: 'self' })
  }

  /** Follows the network that the operator named, if any. `view` tells what failed. */
  async open(): Promise<void> {
    if (!hasOwn(this.#config)) return
    const parts = new Parts(async (own) => await this.#open(own))
    this.#parts = parts
    await parts.ready().catch((error: unknown) => this.#failed(error))
  }

  async close(): Promise<void> {
    await this.#parts?.close()
  }

  /** What `status` of the node says of it; null: there is none. */
  async view(): Promise<OwnView | null> {
    if (!hasOwn(this.#config)) return null
    const status = await this.#node?.status()
    const found = status && ownView(this.#home, this.#packaged, status)
    return { ...(found ?? { ...nothing, home: this.#home }), fault: this.#fault }
  }

  async #open(own: <T extends { close(): unknown }>(thing: T) => T): Promise<void> {
    const disk = realDisk()
    await layOwnHome(disk, this.#home, facts)
    this.#packaged = toText(
      (await disk.read(join(this.#home, 'packaged'))) ?? new Uint8Array()
    ).trim()
    const config = ownConfig(join(this.#home, '..'), this.#config)
    const ground = await readGround(this.#home, config, this.#log)
    this.#node = await openParts(ground, {
      own,
      local: ownApp,
      end: (error) => this.#failed(error),
      machine: {
        check: async (tree) => await checkDaemon(disk, tree),
        means: {
          jail: async () => await Promise.resolve(noJail),
          watches: () => Promise.resolve(null)
        }
      },
      self: async () => await Promise.resolve(null)
    })
  }

  #failed(error: unknown): void {
    if (this.#parts?.closing) return
    const text = errorMessage(error)
    this.#fault = text
    this.#log('own-network-failed', { code: isOtaError(error) ? error.code : null, text })
    // What is half open would hold its lock against the next start.
    void this.#parts?.close()
  }
}

const nothing = { network: null, running: null, state: 'opening', next: null, quarantine: [] }
