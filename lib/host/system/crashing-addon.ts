/** Finds the version of an addon that ends an older Node with a segmentation fault, before anything loads it. */
import { existsSync, readFileSync, realpathSync, writeSync } from 'node:fs'
import { dirname, join, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { OtaError } from '../../core/base/errors.ts'
import { bestEffort } from './system-errors.ts'

const addon = { name: 'fs-native-extensions', crashes: '1.6.0', works: '1.5.1', nodeApi: 10 }
/** Upswell pins the addon, but these packages take the version that an app's project has hoisted. */
const toDeviceFile = ['corestore', 'hypercore', 'hypercore-storage', 'device-file']
const chains = [
  [...toDeviceFile, addon.name],
  [...toDeviceFile, 'fd-lock', addon.name]
]
const problem = `${addon.name} ${addon.crashes}, which corestore loads, crashes Node ${process.versions.node}`
const remedy = `run "npm install --save-exact ${addon.name}@${addon.works}" in your project, or use Node 24, or Node 22 from 22.14 on`

const ownFolder = (): string => dirname(fileURLToPath(import.meta.url))

/** Null unless Upswell's own corestore would crash. */
export function findCrashingAddon(): { readonly message: string; readonly hint: string } | null {
  return wouldCrash(ownFolder) ? { message: problem, hint: remedy } : null
}

/** Throws `HOST_UNSUPPORTED`. Node prints only the message of an uncaught error, so it has the remedy. */
export function refuseCrashingAddon(): void {
  if (findCrashingAddon() === null) return
  throw new OtaError('HOST_UNSUPPORTED', `${problem}: ${remedy}`, { hint: remedy })
}

/**
 * The app may never load its corestore, so this only warns. It writes at once, because the app's
 * next import may end the process.
 */
export function warnOfCrashingAddon(): void {
  const project = (): string => ownFolder().split(`${sep}node_modules${sep}`)[0] ?? ''
  if (wouldCrash(ownFolder) || wouldCrash(project))
    bestEffort(() => writeSync(2, `Upswell: ${problem}: ${remedy}\n`))
}

function wouldCrash(importer: () => string): boolean {
  if (Number(process.versions['napi']) >= addon.nodeApi) return false
  try {
    return chains.some((chain) => {
      const manifest = join(chain.reduce(locate, importer()), 'package.json')
      const { version } = JSON.parse(readFileSync(manifest, 'utf8')) as { version?: unknown }
      return version === addon.crashes
    })
  } catch {
    // A package is missing, so nothing loads the addon by this way.
    return false
  }
}

/** As `require.resolve`, which would cost a short-lived program several milliseconds. */
function locate(from: string, name: string): string {
  const folder = join(from, 'node_modules', name)
  if (existsSync(folder) || dirname(from) === from) return realpathSync.native(folder)
  return locate(dirname(from), name)
}
