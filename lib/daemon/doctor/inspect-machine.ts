/** Gathers the facts about a machine and home that the `doctor` checks evaluate. */
import { existsSync } from 'node:fs'
import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { tryDecodePointer, type Pair } from '../../core/records/current-pointer.ts'
import { isOtaError } from '../../core/base/errors.ts'
import { diskMarginBytes } from '../../core/base/limits.ts'
import type { Disk } from '../../core/base/ports.ts'
import { Home } from '../../host/deploy/home/home.ts'
import { probeCapabilities, type Capabilities } from '../../host/deploy/host-capabilities.ts'
import { runningPid } from '../../host/launcher/process/pid-files.ts'
import { managesCgroup, readLimit, runsReplacedNode } from '../../host/system/proc.ts'
import { detectConfinement } from '../../host/sandbox/privileges/drop.ts'
import type { ConfinementSupport } from '../../host/sandbox/privileges/limits.ts'
import { runners } from '../../host/deploy/runners/registry.ts'
import { readInstallation, type Site } from '../../host/deploy/spec/installation.ts'
import type { Finding } from '../../host/deploy/diagnostics/finding.ts'
import { unitFolder } from '../systemd/installed-services.ts'

/** The permissions of a path that must be protected from other users. */
export interface PathPermissions {
  readonly path: string
  readonly kind: 'folder' | 'file' | 'link' | 'other'
  readonly mode: number
  readonly uid: number
  /** `own`: only the owner may access it. `write`: only the owner may write to it. */
  readonly needs: 'own' | 'write'
}

export interface MachineFacts {
  readonly home: string
  readonly uid: number
  readonly modes: readonly PathPermissions[]
  readonly space: { readonly freeBytes: number; readonly needBytes: number }
  readonly capabilities: Capabilities
  readonly confinement: ConfinementSupport
  /** Whether systemd is running, and the unit that starts this home. */
  readonly systemd: { readonly runs: boolean; readonly unit: string | null }
  readonly launcherPid: number | null
  readonly runsReplacedNode: boolean
  /** Whether the running launcher manages a cgroup for the app. */
  readonly hasCgroup: boolean
  /** The soft open-file limit of the launcher, or of this process if none is running. */
  readonly openFiles: number | null
  /** The rollback target, or null if there is none. */
  readonly previous: { readonly release: string; readonly fault: string | null } | null
  readonly running: string | null
  /** The results of the runners' own checks. */
  readonly runners?: readonly Finding[]
}

const privateFolders = ['daemon', 'daemon/keys', 'run', 'trusted']
const writeProtectedFolders = ['', 'versions', 'state', 'config']
/** Measuring a folder's size stops after this many entries. */
const maxEntries = 200_000

/** Takes about two seconds and leaves the home unchanged. */
export async function inspectMachine(disk: Disk, home: string): Promise<MachineFacts> {
  const pointer = tryDecodePointer(await disk.read(join(home, 'current')))
  const launcherPid = runningPid(join(home, 'run'), 'launcher.pid')
  const site = { disk, home: new Home(disk, home) }
  return {
    runners: await inspectRunners(site, pointer?.release ?? null),
    home,
    uid: process.getuid?.() ?? 0,
    modes: await readPermissions(home),
    space: await measureSpace(disk, home, pointer),
    capabilities: await probeHome(home),
    confinement: await detectConfinement({ readOnly: true }),
    systemd: await inspectSystemd(home),
    launcherPid,
    runsReplacedNode: runsReplacedNode(launcherPid),
    hasCgroup: managesCgroup(launcherPid),
    openFiles: readOpenFileLimit(launcherPid),
    previous: await inspectPrevious(site, pointer?.prev ?? null),
    running: pointer?.release ?? null
  }
}

async function probeHome(home: string): Promise<Capabilities> {
  // Preferably in the home, because reflink support depends on the file system.
  const folder = await fs
    .mkdtemp(join(home, '.doctor-'))
    .catch(() => fs.mkdtemp('/tmp/upswell-doctor-'))
  try {
    return await probeCapabilities({ folder })
  } finally {
    await fs.rm(folder, { recursive: true, force: true })
  }
}

async function readPermissions(home: string): Promise<readonly PathPermissions[]> {
  const facts: PathPermissions[] = []
  const inspect = async (path: string, needs: PathPermissions['needs']): Promise<void> => {
    const stat = await fs.lstat(path).catch(() => null)
    if (stat === null) return
    const { mode, uid } = stat
    const kind = stat.isSymbolicLink()
      ? 'link'
      : stat.isDirectory()
        ? 'folder'
        : stat.isFile()
          ? 'file'
          : 'other'
    facts.push({ path, kind, mode: mode & 0o7777, uid, needs })
  }
  for (const name of writeProtectedFolders) await inspect(join(home, name), 'write')
  for (const name of privateFolders) await inspect(join(home, name), 'own')
  const keys = join(home, 'daemon', 'keys')
  const names = await fs.readdir(keys).catch(() => [])
  for (const name of names) await inspect(join(keys, name), 'own')
  return facts
}

async function measureSpace(
  disk: Disk,
  home: string,
  pointer: { readonly release: string; readonly gen: string } | null
): Promise<MachineFacts['space']> {
  let needBytes = diskMarginBytes
  if (pointer !== null) {
    needBytes += 2 * (await folderSize(join(home, 'versions', pointer.release)))
    needBytes += Math.ceil(1.2 * (await folderSize(join(home, 'state', pointer.gen))))
  }
  return { freeBytes: await disk.freeBytes(home), needBytes }
}

/** Sums the file sizes under a folder, up to `maxEntries`, without following symlinks. */
async function folderSize(top: string): Promise<number> {
  const pending = [top]
  let [bytes, entries] = [0, 0]
  for (let folder = pending.pop(); folder !== undefined && entries < maxEntries;) {
    for (const name of await fs.readdir(folder).catch(() => [])) {
      entries += 1
      const path = join(folder, name)
      const stat = await fs.lstat(path).catch(() => null)
      if (stat?.isDirectory() === true) pending.push(path)
      else bytes += stat?.size ?? 0
    }
    folder = pending.pop()
  }
  return bytes
}

async function inspectSystemd(home: string): Promise<MachineFacts['systemd']> {
  const runs = existsSync('/run/systemd/system')
  for (const name of await fs.readdir(unitFolder).catch(() => [])) {
    if (!name.startsWith('ota-node@') || !name.endsWith('.service')) continue
    const text = await fs.readFile(join(unitFolder, name), 'utf8').catch(() => '')
    if (new RegExp(`--home "?${RegExp.escape(home)}"?(?: |$)`, 'm').test(text))
      return { runs, unit: name }
  }
  return { runs, unit: null }
}

function readOpenFileLimit(pid: number | null): number | null {
  const soft = readLimit(pid ?? 'self', 'open files')?.soft ?? Infinity
  return soft === Infinity ? null : soft
}

async function inspectRunners(site: Site, release: string | null): Promise<readonly Finding[]> {
  const installed = release === null ? null : await runners.lookUp(site, release)
  const findings: Finding[] = []
  for (const runner of runners.all) {
    const spec = installed?.runner === runner ? installed.spec : null
    findings.push(...((await runner.doctor?.(site, spec)) ?? []))
  }
  return findings
}

async function inspectPrevious(site: Site, pair: Pair | null): Promise<MachineFacts['previous']> {
  if (pair === null) return null
  const { disk, home } = site
  const { release } = pair
  try {
    if ((await disk.stat(home.tree(release)))?.type !== 'folder') {
      return { release, fault: 'its folder is missing' }
    }
    const app = await readInstallation(site, pair)
    return { release, fault: (await runners.of(app.spec).program?.startFault(app)) ?? null }
  } catch (error) {
    if (!isOtaError(error)) throw error
    return { release, fault: error.message }
  }
}
