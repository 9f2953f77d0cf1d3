/**
 * Orders a node after the databases of its server. systemd stops units in the reverse order, so a
 * worker can finish its job at a reboot.
 */
import { readlink } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { errorMessage } from '../../core/base/errors.ts'
import type { Disk, Log } from '../../core/base/ports.ts'
import { realDisk } from '../../host/system/disk.ts'
import { readUnits, unitFolder } from './installed-services.ts'
import { readUnit, serviceOf, systemctl, writeUnit } from './service-manager.ts'
import { databaseUnits, orderLines, serviceFile } from './unit-files.ts'

export interface OrderedNode {
  /** The instance name in `ota-node@NAME.service`. */
  readonly name: string
  /** The folder of its unit. */
  readonly folder: string
  /** Its `[app] allowActivate`. */
  readonly allowActivate: readonly string[]
}

type Order = readonly [before: string, after: string]

/** The other folders with units, as seen from `/etc/systemd/system`. Init scripts get generated ones. */
const otherFolders = [
  'run/systemd/system',
  'run/systemd/generator',
  'run/systemd/generator.late',
  'usr/local/lib/systemd/system',
  'usr/lib/systemd/system',
  'lib/systemd/system'
].map((folder) => join('../../..', folder))
const dropInFile = '50-stop-order.conf'

/**
 * Leaves out what any unit file orders after the node, since systemd breaks a cycle by not starting
 * one of its units. A service that the node activates may be given that order at any time.
 */
export async function databasesBefore(node: OrderedNode): Promise<readonly string[]> {
  if (node.allowActivate.length > 0) return []
  const first = [serviceFile(node.name), 'ota-node@.service', 'multi-user.target']
  const orders = ['.', ...otherFolders].map((one) => readOrder(join(node.folder, one)))
  const later = unitsAfter(first, (await Promise.all(orders)).flat())
  return databaseUnits.filter((unit) => !later.has(unit))
}

function unitsAfter(first: readonly string[], order: readonly Order[]): ReadonlySet<string> {
  const later = new Set(first)
  for (const unit of later) {
    for (const [before, after] of order) if (before === unit) later.add(after)
    // On Debian, each cluster of PostgreSQL is an instance that precedes `postgresql.service`.
    if (!unit.startsWith('ota-node@')) later.add(unit.replace(/@.*\./, '.'))
    later.add(unit.replace(/\.socket$/, '.service'))
  }
  return later
}

/** An alias such as `mysql.service` counts as both before and after the unit that it names. */
async function readOrder(folder: string): Promise<readonly Order[]> {
  const order: Order[] = []
  for (const [unit, text] of await readUnits(folder, /\.(?:service|socket|target)$/)) {
    const target = basename(await readlink(join(folder, unit)).catch(() => unit))
    const aliases = target === 'null' ? [] : [target]
    for (const next of [...aliases, ...listed(text, 'Before')]) order.push([unit, next])
    for (const earlier of [...aliases, ...listed(text, 'After')]) order.push([earlier, unit])
  }
  return order
}

/**
 * An upgrade of Upswell rewrites no unit, so an earlier or edited unit gets the order from a drop-in
 * in `runtimeFolder`. Returns whether that has changed, so that systemd must reload.
 */
export async function writeOrderDropIn(
  disk: Disk,
  node: OrderedNode,
  runtimeFolder = '/run/systemd/system'
): Promise<boolean> {
  const file = serviceFile(node.name)
  const present = listed((await readUnit(disk, node.folder, file)) ?? '', 'After')
  const missing = (await databasesBefore(node)).filter((unit) => !present.includes(unit))
  const folder = join(runtimeFolder, `${file}.d`)
  const text = missing.length === 0 ? null : ['[Unit]', ...orderLines(missing), ''].join('\n')
  if (text === (await readUnit(disk, folder, dropInFile))) return false
  if (text === null) await disk.remove(join(folder, dropInFile))
  else await writeUnit(disk, folder, { file: dropInFile, text })
  return true
}

/** For a daemon, whose launcher may be the main process of an installed service. Never throws. */
export async function orderOwnService(allowActivate: readonly string[], log: Log): Promise<void> {
  try {
    const name = await serviceOf(process.ppid)
    if (name === null) return
    const node = { name, folder: unitFolder, allowActivate }
    if (await writeOrderDropIn(realDisk(), node)) await systemctl(['daemon-reload'])
  } catch (error) {
    const text = `a reboot may stop this server's database before the app: ${errorMessage(error)}`
    log('stop-order-failed', { text })
  }
}

function listed(unit: string, key: 'After' | 'Before'): readonly string[] {
  const lines = [...unit.replaceAll('\\\n', ' ').matchAll(/^ *(\w+) *=(.*)$/gm)]
  return lines.flatMap(([, found, names = '']) => (found === key ? names.trim().split(/\s+/) : []))
}
