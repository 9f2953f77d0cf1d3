import { resolve } from 'node:path'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import { noop } from '../../core/base/noop.ts'
import { Coordinator } from './coordinator.ts'
import { openStore } from './open-store.ts'
import { realIo } from './real-io.ts'
import { offline } from './shared-status.ts'
import type { CheckOptions, CheckResult, Updater, UpdaterOptions } from './types.ts'
import { AppUpdater } from './updater.ts'
import type { VersionStore } from './version-store.ts'

/**
 * Selects the version to run: a staged update, or the previous version if the last one failed. If
 * nothing is installed or bundled, it downloads a release first, and rejects with an `OtaError`
 * such as `NO_PEERS` if it cannot.
 */
export async function openUpdater(options: UpdaterOptions): Promise<Updater> {
  const store = openStore(options)
  const { bundled, version, running } = options
  if (bundled === undefined && (version ?? running) !== undefined) {
    throw new OtaError('USAGE', '"version" and "running" describe "bundled", which is not set')
  }
  if (bundled !== undefined && (await store.disk.list(bundled)).length === 0) {
    throw new OtaError('USAGE', `the bundled folder "${bundled}" is missing or empty`)
  }
  const paths = bundled === undefined ? {} : { bundled: resolve(bundled) }
  const updater = new AppUpdater(realIo, store, { ...options, ...paths })
  try {
    await updater.open()
    return updater
  } catch (error) {
    await updater.close()
    options.signal?.throwIfAborted()
    throw store.owner.explain(error)
  }
}

/** Goes online, finds out whether an update may be installed, and goes offline again. */
export async function check(options: CheckOptions): Promise<CheckResult> {
  const store = openStore(options)
  try {
    return await checkOnce(store, options)
  } catch (error) {
    // A tool that is run with sudo should work as it does without a network.
    if (isOtaError(error) && 'owner' in error.facts) return { ...offline, reason: error.message }
    throw store.owner.explain(error)
  }
}

async function checkOnce(store: VersionStore, options: CheckOptions): Promise<CheckResult> {
  await store.open()
  // Node warns of many listeners on one signal, but not of many signals that follow it.
  const signal = options.signal && AbortSignal.any([options.signal])
  signal?.throwIfAborted()
  const coordinator = new Coordinator({
    io: realIo,
    store,
    options: { ...options, background: false },
    emit: noop
  })
  const close = (): void => void coordinator.close().catch(noop)
  signal?.addEventListener('abort', close)
  try {
    const result = await coordinator.check({})
    signal?.throwIfAborted()
    return result
  } finally {
    signal?.removeEventListener('abort', close)
  }
}
