import { runBounded, type Bounds, type Ran } from '../bounded.ts'
import { dropRights, findMeans } from '../rights/drop.ts'
import { noLimits, type Means } from '../rights/limits.ts'
import type { AppUser } from '../rights/user.ts'

/** Runs a release's auxiliary commands with the app's privileges, never the daemon's. */
export class AppPrograms {
  readonly #user: AppUser | null
  #support: Promise<Means> | null = null

  constructor(user: AppUser | null) {
    this.#user = user
  }

  async run(argv: readonly string[], bounds: Omit<Bounds, 'uid' | 'gid'>): Promise<Ran> {
    this.#support ??= findMeans({ look: true })
    const want = { user: this.#user, limits: noLimits }
    const { argv: command, uid, gid } = dropRights(argv, want, await this.#support)
    return await runBounded(command, {
      ...bounds,
      ...(uid === undefined ? {} : { uid }),
      ...(gid === undefined ? {} : { gid })
    })
  }
}
