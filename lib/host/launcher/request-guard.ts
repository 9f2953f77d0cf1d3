import { realpathSync } from 'node:fs'
import { isAbsolute } from 'node:path'
import { OtaError } from '../../core/base/errors.ts'
import {
  containerViolation,
  listenViolation,
  spawnViolation,
  type LauncherPolicy
} from '../sandbox/privileges/launcher-policy.ts'
import type { SpawnOrder } from './types.ts'

/** The launcher settings that restrict requests. */
interface Grants {
  readonly home: string
  readonly user?: LauncherPolicy['user']
  readonly addresses?: LauncherPolicy['addresses']
}

/** Checks daemon requests against the launcher policy, resolving symlinks each time. */
export class RequestGuard {
  readonly #grants: Grants

  constructor(grants: Grants) {
    this.#grants = grants
  }

  /**
   * `NO_PERMISSION` for anything but a program in a version folder of this home, as its user, or a
   * container of such a folder.
   */
  checkSpawn(order: Pick<SpawnOrder, 'argv' | 'cwd' | 'env'> & Partial<SpawnOrder>): void {
    const { cwd, argv, env, container, release = '', gen = '' } = order
    const { uid = null, gid = null } = this.#grants.user ?? {}
    const real = isAbsolute(cwd) ? realpathSync(cwd) : cwd
    refuse(
      container === undefined
        ? spawnViolation(this.#allowed(), { cwd: real, argv, env, uid, gid })
        : containerViolation(this.#allowed(), { ...container, cwd: real, env, release, gen })
    )
  }

  /** `NO_PERMISSION` for an address that the launcher was not told to hold. */
  checkListen(address: string): void {
    refuse(listenViolation(this.#allowed(), address))
  }

  #allowed(): LauncherPolicy {
    const { home, user = null, addresses = null } = this.#grants
    return { root: realpathSync(home), user, addresses }
  }
}

function refuse(reason: string | null): void {
  if (reason !== null) throw new OtaError('NO_PERMISSION', reason)
}
