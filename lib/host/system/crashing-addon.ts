/** Finds the versions of addons that end an older Node with a segmentation fault, before anything loads them. */
import { writeSync } from 'node:fs'
import { sep } from 'node:path'
import { OtaError } from '../../core/base/errors.ts'
import {
  findInstalled,
  packageRoot,
  readPins,
  type InstalledPackage
} from './installed-packages.ts'
import { bestEffort } from './system-errors.ts'

interface Crash {
  readonly message: string
  readonly hint: string
}

const nodeApi = 10
/** From these versions on, the addons need that Node-API. */
const crashesFrom: Readonly<Record<string, string>> = {
  'fs-native-extensions': '1.6.0',
  'rocksdb-native': '3.21.2',
  'sodium-native': '5.3.0',
  'udx-native': '1.22.3'
}
/** Upswell pins the addons, but these packages take the versions that an app's project has hoisted. */
const entries = ['corestore', 'hyperswarm']

/** Null unless Upswell's own corestore or hyperswarm would crash. */
export function findCrashingAddon(): Crash | null {
  return findCrash((own) => [own])
}

/** Throws `HOST_UNSUPPORTED`. Node prints only the message of an uncaught error, so it has the remedy. */
export function refuseCrashingAddon(): void {
  const crash = findCrashingAddon()
  if (crash === null) return
  throw new OtaError('HOST_UNSUPPORTED', `${crash.message}: ${crash.hint}`, { hint: crash.hint })
}

/**
 * The app may never load its own copies, so this only warns. It writes at once, because the app's
 * next import may end the process.
 */
export function warnOfCrashingAddon(): void {
  const crash = findCrash(withProject)
  if (crash !== null) bestEffort(() => writeSync(2, `Upswell: ${crash.message}: ${crash.hint}\n`))
}

function withProject(own: string): readonly string[] {
  return [own, own.split(`${sep}node_modules${sep}`)[0] ?? own]
}

function findCrash(importers: (own: string) => readonly string[]): Crash | null {
  // In another program's bundle, this module may have no file.
  if (Number(process.versions['napi']) >= nodeApi || !import.meta.url?.startsWith('file:'))
    return null
  const own = packageRoot()
  const pins = readPins(own)
  const unpinned = [...new Set(importers(own))]
    .flatMap((folder) => findInstalled(folder, [...pins.keys()], entries))
    .filter(({ name, version }) => pins.get(name) !== version)
  const addon = unpinned.find(crashes)
  if (addon === undefined) return null
  // Newer dependents ask for newer addons, so these must go back too.
  const pinned = new Set(unpinned.map(({ name }) => `${name}@${pins.get(name)}`))
  return {
    message: `${addon.name} ${addon.version}, which this project has installed, crashes Node ${process.versions.node}`,
    hint: `use Node 24, or Node 22 from 22.14 on, or run "npm install --save-exact ${[...pinned].join(' ')}" in your project`
  }
}

function crashes({ name, version = '' }: InstalledPackage): boolean {
  const first = crashesFrom[name]
  return first !== undefined && version.localeCompare(first, 'en', { numeric: true }) >= 0
}
