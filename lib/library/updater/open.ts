import { resolve } from 'node:path'
import { OtaError } from '../../core/base/errors.ts'
import { noop } from '../../core/base/noop.ts'
import { inBackground } from '../../core/base/resource.ts'
import { realDisk } from '../../host/system/disk.ts'
import { parseJoin } from '../../core/trust/join-string.ts'
import { fromZ32, toZ32 } from '../../core/trust/z32.ts'
import { Coordinator } from './coordinator.ts'
import { checkOptions } from './options.ts'
import type { CheckOptions, CheckResult, Updater, UpdaterOptions } from './types.ts'
import { AppUpdater } from './updater.ts'
import { VersionStore } from './version-store.ts'

/**
 * Selects the version to run: a staged update, or the previous version if the last update was not
 * confirmed. If nothing is installed or bundled, it downloads a release first, and rejects with an
 * `OtaError` such as `NO_PEERS` if it cannot.
 */
export async function openUpdater(options: UpdaterOptions): Promise<Updater> {
  const store = await openStore(options)
  const { bundled, version, running } = options
  if (bundled === undefined && (version ?? running) !== undefined) {
    throw new OtaError('USAGE', '"version" and "running" describe "bundled", which is not set')
  }
  if (bundled !== undefined && (await store.disk.list(bundled)).length === 0) {
    throw new OtaError('USAGE', `the bundled folder "${bundled}" is missing or empty`)
  }
  const paths = bundled === undefined ? {} : { bundled: resolve(bundled) }
  const updater = new AppUpdater(store, { ...options, ...paths })
  try {
    await updater.open()
    return updater
  } catch (error) {
    await updater.close()
    options.signal?.throwIfAborted()
    throw error
  }
}

/** Goes online, finds out whether an update may be installed, and goes offline again. */
export async function check(options: CheckOptions): Promise<CheckResult> {
  const store = await openStore(options)
  const coordinator = new Coordinator({
    store,
    options: { ...options, background: false },
    emit: noop
  })
  const { signal } = options
  const close = (): void => void coordinator.close().catch(inBackground)
  signal?.addEventListener('abort', close)
  try {
    const result = await coordinator.check({})
    signal?.throwIfAborted()
    return result
  } finally {
    signal?.removeEventListener('abort', close)
  }
}

async function openStore(options: UpdaterOptions): Promise<VersionStore> {
  checkOptions(options)
  if (options.running !== undefined) fromZ32(options.running)
  const network = toZ32(parseJoin(options.network).network)
  const store = new VersionStore(realDisk(), options.log ?? noop, options.folder, network)
  await store.open()
  options.signal?.throwIfAborted()
  return store
}
