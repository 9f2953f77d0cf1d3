import type { Clock } from '../core/base/ports.ts'
import { inBackground, type Closable } from '../core/base/resource.ts'
import { SECOND } from '../core/base/units.ts'
import type { LocalApp } from '../host/deploy/spec/runspec.ts'

const intervalMs = 10 * SECOND

export interface SettingsMonitorDeps {
  readonly clock: Clock
  /** The settings that the daemon started with. */
  readonly inForce: LocalApp
  /** The settings as they are configured now; null while they are invalid. */
  readonly read: () => Promise<LocalApp | null>
  readonly isAppFailing: () => boolean
  readonly onChange: () => void
}

/** Reports changed settings while the app cannot run. An app that works is never disturbed. */
export function monitorSettings(deps: SettingsMonitorDeps): Closable {
  const { clock, inForce, read, isAppFailing, onChange } = deps
  const check = async (): Promise<void> => {
    cancel = schedule()
    if (!isAppFailing()) return
    const current = await read()
    if (current !== null && JSON.stringify(current) !== JSON.stringify(inForce)) onChange()
  }
  const schedule = () => clock.after(intervalMs, () => void check().catch(inBackground))
  let cancel = schedule()
  return { close: () => cancel() }
}
