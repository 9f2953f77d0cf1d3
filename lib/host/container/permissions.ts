/** Checks a container against the settings that the running launcher was started with. */
import { existsSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { missingPermissions, type Isolation } from '../../core/records/image/isolation.ts'
import type { LaunchConfig } from '../launcher/types.ts'
import type { ContainerObstacle } from './check.ts'

type LaunchFile = Pick<LaunchConfig, 'allowContainer'>

/** Null if it is missing or incomplete. Only the launcher writes it. */
function readLaunchFile(home: string): LaunchFile | null {
  try {
    return JSON.parse(readFileSync(join(home, 'run', 'launch.json'), 'utf8')) as LaunchFile
  } catch {
    return null
  }
}

/** Null if the operator allows, and the host has, everything that the container asks for. */
export function deniedToContainer(home: string, isolation: Isolation): ContainerObstacle | null {
  const allowed = readLaunchFile(home)?.allowContainer ?? []
  const missing = missingPermissions(isolation, allowed)
  if (missing.length > 0) {
    const line = `allowContainer = ${JSON.stringify([...allowed, ...missing])}`
    return {
      text: `the container asks for ${missing.join(', ')}, which this node does not allow`,
      remedy: `put ${line} under [app] in ${join(home, 'ota-node.toml')} and restart the node`
    }
  }
  const absent =
    isolation.mounts.find(({ source }) => !existsSync(source))?.source ??
    isolation.devices.find((path) => !isDevice(path))
  if (absent === undefined) return null
  return { text: `the container needs ${absent}, which this host lacks`, remedy: 'create it' }
}

function isDevice(path: string): boolean {
  const stats = statSync(path, { throwIfNoEntry: false })
  return stats !== undefined && (stats.isCharacterDevice() || stats.isBlockDevice())
}
