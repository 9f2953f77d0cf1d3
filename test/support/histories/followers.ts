/**
 * The followers of a public network, and the rules for what they start. Their failures are not
 * recorded, so the other checkers accept no halt or stall because of them.
 */
import { noop } from '../../../lib/core/base/noop.ts'
import type { Checker } from './checker.ts'
import type { Cluster } from './cluster.ts'
import type { Published } from './published.ts'
import { Follower, type ServerWorld } from './server.ts'
import { MINUTE } from '../../../lib/core/base/units.ts'

interface FollowedWorld extends ServerWorld {
  readonly checker: Checker
  readonly cluster: Cluster | null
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
    const follower = new Follower({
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
      onEvent: ({ name }, event) => {
        if (event === 'stop-waits') world.checker.fail('follower', `${name} waits for the members`)
      }
    })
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
    checker.checkPermitted(witnesses, release, text)
    if (installed !== undefined && installed.seq > release.seq) return
    const current = checker.inService(witnesses, knownByMs)
    if (current !== undefined && release.seq < current.seq)
      checker.fail('old release', `${text}, but ${current.seq} is in service`)
    if (installed === undefined) return
    this.#world.count('a follower upgrades')
    const hasPassed = release.looksGood && release.servedMs >= MINUTE
    if (!hasPassed && !release.isImmediate && !release.isRollback)
      checker.fail('exposure', `${text} before it has worked on a member`)
  }
}
