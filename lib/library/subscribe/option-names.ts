/** The names of the options of `subscribe`, so that an unknown one gets a warning. */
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

/** Only a warning, because earlier versions ignored such options. */
export function warnOfUnknownOptions(options: object, known: readonly string[]): void {
  const code = 'UPSWELL_UNKNOWN_OPTION'
  for (const [name, value] of Object.entries(options)) {
    if (!known.includes(name))
      process.emitWarning(`Upswell ignores the unknown option "${name}"`, { code })
    else if (name === 'installer' && value !== undefined && installerVersion(value) === null)
      process.emitWarning(
        'Upswell ignores the option "installer", which is not a version such as "2.0.0"',
        { code }
      )
  }
}

/** The option `installer`, if it is a version. Before 0.33.0, a program could pass anything. */
export function installerVersion(installer: unknown): string | null {
  return typeof installer === 'string' && isAtLeast(installer, '0') ? installer : null
}
