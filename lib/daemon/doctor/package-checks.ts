/** The `doctor` checks of native addons and dependency versions. */
import { execFile } from 'node:child_process'
import {
  findInstalled,
  packageRoot,
  readPins,
  type InstalledPackage
} from '../../host/system/installed-packages.ts'
import { diagnoseAddon } from '../../host/system/host-errors.ts'
import { koffiPackage } from '../../host/system/koffi.ts'
import { finding, type Finding } from '../../host/deploy/diagnostics/finding.ts'

/** Every native addon that Upswell loads. It can run without the optional ones. */
export const addons: Readonly<Record<string, 'required' | 'optional'>> = {
  'fs-native-extensions': 'required',
  'rocksdb-native': 'required',
  'sodium-native': 'required',
  'udx-native': 'required',
  'quickbit-native': 'optional',
  'simdle-native': 'optional',
  ...(process.platform === 'linux' && { [koffiPackage]: 'optional' })
}

const reinstall = 'reinstall Upswell globally or in a project of its own'
const loadScript = `try { process.argv.slice(1).forEach((one) => require(one)) } catch (error) {
  console.log(String((error.cause ?? error).message).split('\\n')[0])
  process.exitCode = 1
}`

/** Loads every addon of the package at `root`, and compares installed with pinned versions. */
export async function checkPackages(root = packageRoot()): Promise<readonly Finding[]> {
  const pins = readPins(root)
  const installed = findInstalled(root, [...Object.keys(addons), ...pins.keys()])
  return [...(await checkAddons(installed)), checkVersions(installed, pins)]
}

async function checkAddons(installed: readonly InstalledPackage[]): Promise<readonly Finding[]> {
  const problems: Finding[] = []
  // One process is enough, unless it has to be found out which addon fails.
  const all = installed.filter(({ name }) => name in addons).map(({ folder }) => folder)
  const isLoadable = (await tryLoad(all)) === null
  for (const [name, need] of Object.entries(addons)) {
    const state = need === 'required' ? 'fail' : 'warn'
    const copies = installed.filter((copy) => copy.name === name)
    if (copies.length === 0) {
      problems.push(finding('addons', state, `${name} is not installed`, reinstall))
    }
    for (const { folder, version } of isLoadable ? [] : copies) {
      const failure = await tryLoad([folder])
      if (failure === null) continue
      const text = `${name} ${version} does not load on Node ${process.version}: ${failure.reason}`
      const { hint } = diagnoseAddon(failure.reason)
      // A crash cannot be caught, so it is fatal in an optional addon too.
      problems.push(finding('addons', failure.crashed ? 'fail' : state, text, hint))
    }
  }
  if (problems.length > 0) return problems
  return [finding('addons', 'ok', `all native addons load on Node ${process.version}`)]
}

/** Uses a child process, because an addon built for a newer Node-API crashes its host. */
function tryLoad(folders: readonly string[]): Promise<{ reason: string; crashed: boolean } | null> {
  return new Promise((resolve) => {
    execFile(
      process.execPath,
      ['-e', loadScript, ...folders],
      { timeout: 60_000 },
      (error, stdout) => {
        if (error === null) resolve(null)
        else if (error.signal) resolve({ reason: `killed by ${error.signal}`, crashed: true })
        else resolve({ reason: stdout.trim() || `exit code ${error.code}`, crashed: false })
      }
    )
  })
}

function checkVersions(
  installed: readonly InstalledPackage[],
  pins: ReadonlyMap<string, string>
): Finding {
  const drifted = installed
    .filter(({ name, version }) => pins.has(name) && pins.get(name) !== version)
    .map(({ name, version }) => `${name} ${version} (expected ${pins.get(name)})`)
  return drifted.length === 0
    ? finding('packages', 'ok', 'no dependency differs from its pinned version')
    : finding('packages', 'warn', `untested versions: ${drifted.join(', ')}`, reinstall)
}
