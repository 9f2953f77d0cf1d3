/**
 * The followers of a public network, and the rules for what they start. Their failures are not
 * recorded, so the other checkers accept no halt or stall because of them.
 */
import { noop } from '../../../lib/core/base/noop.ts'
import type { Checker } from './checker.ts'
import type { Cluster } from './cluster.ts'
import { mainChannel, type Published } from './published.ts'
import { Follower, type ServerWorld } from './server.ts'

interface FollowedWorld extends ServerWorld {
  readonly checker: Checker
  readonly cluster: Cluster | null
  /** For a world whose followers have another kind of app. */
  forFollowers?(world: ServerWorld): Partial<ServerWorld>
  count(state: string): void
  log(text: string): void
}

export class Followers {
  readonly all: Follower[] = []
  readonly #world: FollowedWorld

  constructor(world: FollowedWorld) {
    this.#world = world
  }

  async join(): Promise<void> {
    const world = this.#world
    const own: ServerWorld = {
      network: world.network,
      seed: world.seed,
      traffic: 0,
      isDatabaseDown: false,
      buildOf: (release) => world.buildOf(release),
      onStart: (node, release) => this.#onStart(node, world.checker.find(release)!),
      onFatal: (error) => world.onFatal(error),
      ...world.cluster?.forFollowers,
      onFailure: noop,
      onBlocked: noop,
      onEvent: ({ name, app }, event) => {
        // It may wait for its own operator's hook.
        const hasHook = 'hookPort' in app && app.hookPort !== undefined
        if (event === 'stop-waits' && !hasHook)
          world.checker.fail('follower', `${name} waits for the members`)
      }
    }
    const follower = new Follower({ ...own, ...world.forFollowers?.(own) })
    this.all.push(follower)
    await follower.boot()
  }

  #onStart(follower: Follower, release: Published): void {
    const { checker, network } = this.#world
    const { knowledge } = checker
    const { pointer } = follower.app
    const installed = checker.find(pointer?.release)
    const text = `${follower.name} starts ${release.seq}`
    this.#world.log(text)
    checker.observe()
    if (installed === release || pointer?.prev?.release === release.name) return
    const knownByMs = network.nowMs - knowledge.gossipMs
    const witnesses = installed ? [follower] : [follower, ...knowledge.peersSince(follower, 0)]
    checker.checkSwitch(follower, release, witnesses)
    if (release.channel !== mainChannel) return
    if (installed !== undefined && installed.seq > release.seq) return
    const current = checker.inService(witnesses, knownByMs)
    if (current !== undefined && release.seq < current.seq)
      checker.fail('old release', `${text}, but ${current.seq} is in service`)
    if (installed !== undefined) this.#world.count('a follower upgrades')
  }
}
