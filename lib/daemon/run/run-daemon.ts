/**
 * The daemon's main function: opens the node, and runs until it is stopped. Every ten seconds it checks its
 * membership and settings. If they need a restart, it returns, and the launcher starts the daemon again.
 */

import { backUpStatements } from '../../core/authority/statement-backup.ts'
import { isOtaError, orNull } from '../../core/base/errors.ts'
import type { Clock, Log } from '../../core/base/ports.ts'
import { inBackground, type Closable } from '../../core/base/resource.ts'
import { waitForAbort } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import { localApp } from '../../host/config/app-settings.ts'
import type { LoadedConfig } from '../../host/config/read-config.ts'
import type { NodeConfig } from '../../host/config/schema.ts'
import type { LocalApp } from '../../host/deploy/spec/runspec.ts'
import type { Own } from '../../net/replica/replication.ts'
import { openNode } from '../assembly/open-node.ts'
import { withResources } from '../context/context.ts'
import { statementBackupPath } from '../context/open-authority.ts'
import { checkChannelKeys, limitChannelKeys } from '../membership/channel-keys.ts'
import { renewMembership } from '../membership/membership-monitor.ts'
import { SelfUpdater } from '../self-update/self-updater.ts'
import { capabilityWarnings, launchedUser } from './launched-user.ts'
import { detectShutdown } from './shutdown.ts'
import { openOrWaitForDisk, waitForDisk } from './wait-for-disk.ts'
import type { WorkingSettings } from './working-settings.ts'
import { waitForAddress } from './late-address.ts'

const checkIntervalMs = 10 * SECOND

interface DaemonOptions {
  readonly log: Log
  readonly signal: AbortSignal
  readonly rest: readonly string[] | null
  /** The keys that the operator set. */
  readonly origins: ReadonlyMap<string, string>
  /** Reads the configuration again; null while it is invalid. */
  readonly readConfig: () => Promise<LoadedConfig | null>
  readonly settings: Pick<WorkingSettings, 'mistake' | 'isCorrected' | 'warnings'>
}

/**
 * Runs the daemon of one home. The app starts before the network is opened. Resolves when `signal`
 * aborts, and rejects on a fatal error.
 */
export async function runDaemon(
  home: string,
  config: NodeConfig,
  options: DaemonOptions
): Promise<void> {
  const { log, signal, rest } = options
  const context = await openOrWaitForDisk(home, config, log, signal)
  if (context === null) return
  await checkChannelKeys(context)
  const fatal = new AbortController()
  // The launcher starts the daemon again, and the app keeps running.
  const restart = new AbortController()
  const onFatal = (error: unknown): void => fatal.abort(error)
  const local = localApp(config, rest, options.origins)
  const selfUpdate = new SelfUpdater(home, config, log)
  const user = await launchedUser(home, config.app.user)
  const state = { isOpen: false, isShutdown: false }
  const isShutdown = (): boolean => state.isShutdown
  const run = async (own: Own): Promise<boolean> => {
    const node = await openNode(context, {
      own,
      local,
      onFatal,
      isShutdown,
      deployer: { user },
      configMistake: async () => await options.settings.mistake(),
      configWarnings: async () => [
        ...(await options.settings.warnings()),
        ...(await capabilityWarnings(home, config.app.capabilities))
      ],
      // Meanwhile the app is started and supervised. Without one, a wrong address is an error.
      beforeNetwork: async (hasApp) => {
        if (hasApp) await waitForAddress(context, config.swarm.host, signal)
      },
      self: async () => await selfUpdate.view()
    })
    state.isOpen = true
    own(limitChannelKeys(context))
    own(backUpStatements(context, statementBackupPath(home)))
    const isClockConfirmed = async (): Promise<boolean> => {
      const { peers, alarms } = await node.status()
      return peers > 0 && !alarms.includes('CLOCK_SKEW')
    }
    const checkMembership = async (): Promise<void> => {
      if (await renewMembership(context, isClockConfirmed)) restart.abort()
    }
    own(repeat(context.clock, checkIntervalMs, checkMembership))
    const checkSettings = async (): Promise<void> => {
      const text = await reasonToReload(options, local, node.awaitsNewSettings())
      if (text === null) return
      log('settings-changed', { text })
      restart.abort()
    }
    own(repeat(context.clock, checkIntervalMs, checkSettings))
    await own(selfUpdate).open(isShutdown)
    await Promise.race([fatal.signal, restart.signal, signal].map(waitForAbort))
    const hasFailed = fatal.signal.aborted
    state.isShutdown = (hasFailed || signal.aborted) && (await detectShutdown(context, signal))
    return hasFailed
  }
  const hasFailed = await withResources(run).catch(async (error: unknown) => {
    const mayWait = !state.isOpen && !signal.aborted && !isOtaError(error, 'LOCKED')
    if (mayWait && (await orNull(() => waitForDisk(context, signal))) === true) return false
    throw error
  })
  if (hasFailed) fatal.signal.throwIfAborted()
}

/**
 * Without a reload, changed settings apply only while the app cannot run, or if they correct a mistake
 * that a reload has met. An app that works is not disturbed otherwise.
 */
async function reasonToReload(
  { settings, readConfig, rest }: DaemonOptions,
  local: LocalApp,
  isAppFailing: boolean
): Promise<string | null> {
  if (await settings.isCorrected()) return 'the configuration has been corrected, and is applied'
  const loaded = isAppFailing && (await settings.mistake()) === null ? await readConfig() : null
  const current = loaded && localApp(loaded.config, rest, loaded.origins)
  const isChanged = current !== null && JSON.stringify(current) !== JSON.stringify(local)
  return isChanged ? 'the app is tried again with its new settings' : null
}

function repeat(clock: Clock, intervalMs: number, task: () => Promise<void>): Closable {
  const schedule = () =>
    clock.after(intervalMs, () => {
      cancel = schedule()
      task().catch(inBackground)
    })
  let cancel: () => void = schedule()
  return { close: () => cancel() }
}
