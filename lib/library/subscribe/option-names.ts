/** The names of the options of `subscribe`, so that an unknown one is refused. */
import { OtaError } from '../../core/base/errors.ts'
import { isAtLeast } from '../../core/base/parse.ts'
import type { SubscribeOptions } from './subscribe-types.ts'

const names: Readonly<Record<keyof SubscribeOptions, null>> = {
  network: null,
  folder: null,
  channel: null,
  allowDowngrade: null,
  retryFailed: null,
  platform: null,
  installer: null,
  running: null,
  invite: null,
  slot: null,
  name: null,
  labels: null,
  shareStatus: null,
  shareFailures: null,
  runValidation: null,
  ignoreActivate: null,
  eras: null,
  store: null,
  swarm: null,
  peers: null,
  bootstrap: null,
  host: null,
  port: null,
  signal: null,
  log: null
}

export const subscribeOptionNames: readonly string[] = Object.keys(names)

/** Throws `USAGE` for an unknown option, an `installer` that is no version, and an old `store`. */
export function checkOptionNames(options: object, known: readonly string[]): void {
  for (const [name, value] of Object.entries(options)) {
    if (!known.includes(name)) {
      const hint = `the options are: ${[...new Set(known)].toSorted().join(', ')}`
      throw new OtaError('USAGE', `unknown option "${name}"`, { hint })
    }
    if (name === 'installer' && value !== undefined && !isVersion(value))
      throw new OtaError('USAGE', 'the option "installer" must be a version such as "2.0.0"')
    if (name === 'store' && value !== undefined) checkStore(value as AppStore | null)
  }
}

interface AppStore {
  readonly storage?: { readonly hasCore?: unknown }
}

/** A Corestore does not tell its version, so this looks for the newest method that downloads need. */
function checkStore(store: AppStore | null): void {
  if (typeof store?.storage?.hasCore === 'function') return
  throw new OtaError('USAGE', 'the option "store" must be a Corestore of version 7.7.0 or later', {
    hint: 'update corestore and its dependencies, or leave out "store"'
  })
}

export function isVersion(value: unknown): value is string {
  return typeof value === 'string' && isAtLeast(value, '0')
}
