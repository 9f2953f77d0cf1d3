import { realpathSync } from 'node:fs'
import { isAbsolute } from 'node:path'
import { OtaError } from '../../base/errors.ts'
import {
  listenViolation,
  spawnViolation,
  type LauncherPolicy,
  type SpawnRequest
} from '../sandbox/privileges/launcher-policy.ts'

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

  /** `NO_PERMISSION` for anything but a program in a version folder of this home, as its user. */
  checkSpawn({ cwd, argv, env }: Pick<SpawnRequest, 'argv' | 'cwd' | 'env'>): void {
    const { uid = null, gid = null } = this.#grants.user ?? {}
    const real = isAbsolute(cwd) ? realpathSync(cwd) : cwd
    refuse(spawnViolation(this.#allowed(), { cwd: real, argv, env, uid, gid }))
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
