import { Host } from './network.ts'
import { mainChannel, type Published } from './published.ts'
import { Wishes } from './wishes.ts'

/** A machine that runs the app, under a daemon or with the library. */
export abstract class AppHost extends Host {
  readonly wishes = new Wishes()
  /** The signers have revoked it while it ran. */
  isRevoked = false
  /** The stages by which its invite delays it. */
  lag = 0
  #heldUntilMs = -Infinity

  /** The release that serves its traffic. */
  abstract get runs(): string | null

  /** The release that it starts when it boots. */
  abstract get installed(): string | null

  get isHeld(): boolean {
    return this.network.nowMs < this.#heldUntilMs
  }

  /** Notes a hold that ends by itself, or with Infinity one that does not. */
  holdUntil(untilMs: number): void {
    this.#heldUntilMs = untilMs
    this.wishes.changedMs = this.network.nowMs
  }

  /** Whether it may start the release without waiting for its turn. */
  skipsTurn(release: Published, from: Published | undefined): boolean {
    return this.wishes.appliedNow.has(release) || from?.lacksEra === true
  }

  /** Whether its reports count in the rollouts of the main channel. */
  get isMember(): boolean {
    return this.role === 'server' && !this.isRevoked && this.wishes.channel === mainChannel
  }

  /** Whether a rollout may have to do without it. */
  get isRestrained(): boolean {
    return this.isHeld || this.wishes.isRestrictive
  }
}
