/** The names of the options of `subscribe`, so that an unknown one gets a warning. */
import { OtaError } from '../../core/base/errors.ts'
import { isAtLeast } from '../../core/base/parse.ts'
import type { SubscribeOptions } from './subscribe-types.ts'

const names: Readonly<Record<keyof SubscribeOptions, null>> = {
  network: null,
  folder: null,
  channel: null,
  allowDowngrade: null,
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
  for (const name of Object.keys(options)) {
    if (known.includes(name)) continue
    process.emitWarning(`Upswell ignores the unknown option "${name}"`, {
      code: 'UPSWELL_UNKNOWN_OPTION'
    })
  }
}

/** Throws `USAGE` unless it is absent or a version. */
export function checkInstaller(installer: unknown): void {
  if (installer !== undefined && !(typeof installer === 'string' && isAtLeast(installer, '0'))) {
    throw new OtaError('USAGE', 'the option "installer" must be a version such as "2.0.0"')
  }
}
