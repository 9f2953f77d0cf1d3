/** Connects the node's era logic to installed releases and the running app. */
import { join } from 'node:path'
import { fromText } from '../core/base/bytes.ts'
import { isOtaError } from '../core/base/errors.ts'
import type { Disk } from '../core/base/ports.ts'
import { readOtaJson } from '../host/deploy/spec/runspec.ts'
import type { Deployer } from '../host/deploy/deployer.ts'
import type { EraPorts } from './node/eras/ports.ts'
import { parkedAtStart } from './node/eras/startup-check.ts'
import type { DaemonContext } from './context.ts'
import type { DeployerOptions } from '../host/deploy/deployer-options.ts'

/** Maps the states in the `eras` file to control stream messages. */
const messageNames: Readonly<Record<string, string>> = {
  announced: 'era',
  dated: 'era-date',
  active: 'era-active',
  off: 'era-off'
}

/**
 * A release lists its supported eras in `ota.json`. Counters and changes travel on the control
 * stream. The home's `eras` file has the full list, for apps that just started or use no stream.
 */
export function createEraAdapter(disk: Disk, deployer: Deployer): EraPorts {
  const { home } = deployer
  const path = join(home.path, 'eras')
  return {
    supportedBy: async (release) => await readSupportedEras(disk, home.tree(release)),
    counters: async () => {
      const { slots, routed } = await deployer.view()
      const [first, second] = routed === 'b' ? [slots.a, slots.b] : [slots.b, slots.a]
      return { ...first?.word?.counters, ...second?.word?.counters }
    },
    notifyApp: async (list, changes) => {
      await disk.writeDurable(`${path}.new`, fromText(list.map((line) => `${line}\n`).join('')))
      // The app may run as another user, and era names are not secret.
      await disk.chmod(`${path}.new`, 0o644)
      await disk.rename(`${path}.new`, path)
      for (const line of changes) {
        const [state = '', ...rest] = line.split(' ')
        await deployer.notifyApps(`OTA=${messageNames[state] ?? 'era'}:${rest.join(' ')}`)
      }
    }
  }
}

/** Returns the eras a release supports, or null if its `ota.json` is unreadable. */
async function readSupportedEras(disk: Disk, tree: string): Promise<readonly string[] | null> {
  try {
    return (await readOtaJson(disk, tree)).eras
  } catch (error) {
    if (isOtaError(error)) return null
    throw error
  }
}

/** Creates the startup check that keeps a release from running in an era it does not support. */
export function createEraStartupCheck({
  authority,
  clock,
  disk,
  home
}: DaemonContext): NonNullable<DeployerOptions['parked']> {
  const supportedBy = async (name: string) =>
    await readSupportedEras(disk, join(home, 'versions', name))
  return async (notes, releases) => {
    const { trustState } = authority
    return await parkedAtStart(notes, releases, { trustState, nowMs: clock.wallMs(), supportedBy })
  }
}
