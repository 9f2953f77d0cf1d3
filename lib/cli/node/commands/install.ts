/** `ota-node install` and `uninstall`, which manage a home's systemd units. */
import { basename, join, resolve } from 'node:path'
import { OtaError } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import {
  isOutdatedUnit,
  isUnitOf,
  logFormatOf,
  serviceFile,
  serviceName,
  unitFiles,
  type UnitFile,
  type UnitOptions
} from '../../../daemon/systemd/unit-files.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import type { NodeConfig } from '../../../host/config/schema.ts'
import { persistMountOrNull } from '../../../host/system/persist-disk.ts'
import { resolveConfigFile, resolveHome } from '../paths.ts'
import { formatConfigError, validateConfig } from '../../../host/config/read-config.ts'
import { installedServices, unitFolder } from '../../../daemon/systemd/installed-services.ts'
import { numericAddress } from '../../../daemon/systemd/socket-address.ts'
import { databasesBefore } from '../../../daemon/systemd/stop-order.ts'
import {
  ownProgram,
  readUnit,
  systemctl,
  writeUnit
} from '../../../daemon/systemd/service-manager.ts'
import { realDisk } from '../../../host/system/disk.ts'

interface Target {
  readonly name: string
  readonly folder: string
  readonly isLiveSystem: boolean
}

async function resolveTarget(context: CommandContext): Promise<Target> {
  const root = context.flags.text('root')
  const folder = root === null ? unitFolder : join(resolve(root), unitFolder)
  const home = resolveHome(context)
  const installed = (await installedServices(folder)).find((service) => service.home === home)
  const name = context.flags.text('name') ?? installed?.name ?? serviceName(basename(home))
  return { name, folder, isLiveSystem: root === null }
}

export async function install(context: CommandContext): Promise<CommandResult> {
  const config = await requireValidConfig(context)
  const { name, folder, isLiveSystem } = await resolveTarget(context)
  const disk = realDisk()
  const existing = await readUnit(disk, folder, serviceFile(name))
  const files = unitFiles({
    name,
    home: resolveHome(context),
    // With --home alone, the service would not find a configuration outside the home.
    config:
      context.config === null && context.home !== null ? null : resolveConfigFile(context).file,
    program: ownProgram,
    after: await databasesBefore({ name, folder, allowActivate: config.app.allowActivate }),
    persistMount: await persistMountOrNull(resolveHome(context)),
    // A program may be reading the JSON events of an existing service.
    log: existing === null ? 'journal' : logFormatOf(existing),
    sockets: context.flags.has('socket') ? await resolveSockets(config) : []
  })
  if (context.dryRun) {
    for (const { file, text } of files) {
      const path = join(folder, file)
      // oxlint-disable-next-line messages/no-matching -- It is the text of a unit file.
      context.out.result('unit', { path, text }, [`# ${path}`, ...text.trimEnd().split('\n')])
    }
    // A message would follow the units on stdout, which a script may save.
    if (!context.out.options.json) return {}
    return { message: `would write ${files.map((unit) => unit.file).join(', ')}` }
  }
  const changed = await unitsToWrite(disk, folder, { files, force: context.flags.has('force') })
  for (const file of changed) await writeUnit(disk, folder, file)
  const units = files.map(({ file }) => file)
  const names = units.map((file) => file.replace('.service', '')).join(' ')
  const start = `systemctl daemon-reload && systemctl enable --now ${names}`
  const done = changed.length === 0 ? 'is already installed' : 'is installed'
  const data = { name, folder, files: units, wrote: changed.map(({ file }) => file), next: start }
  const nextSteps = isLiveSystem ? [`start it with: ${start}`] : []
  return context.out.conclude('install', data, [
    `ota-node@${name} ${done} in ${folder}`,
    ...nextSteps
  ])
}

export async function uninstall(context: CommandContext): Promise<CommandResult> {
  const { name, folder, isLiveSystem } = await resolveTarget(context)
  const disk = realDisk()
  const files = (await disk.list(folder)).filter((file) => isUnitOf(file, name))
  if (files.length === 0) {
    throw new OtaError('NOTHING_TO_DO', `no unit for "${name}" found in ${folder}`, {
      hint: 'specify the home or the service: --home DIR, --name NAME'
    })
  }
  const list = files.join(', ')
  if (context.dryRun) return { message: `would remove ${list}` }
  const stops = isLiveSystem && context.flags.has('now')
  if (stops) await systemctl(['disable', '--now', ...files], context.signal)
  for (const file of files) await disk.remove(join(folder, file))
  if (stops) await systemctl(['daemon-reload'])
  const data = { name, folder, files }
  const stop = `stop it with: systemctl stop ota-node@${name}; then: systemctl daemon-reload`
  const nextSteps = isLiveSystem && !stops ? [stop] : []
  const homeNote = `the home ${resolveHome(context)} is unchanged`
  return context.out.conclude('uninstall', data, [`removed ${list}; ${homeNote}`, ...nextSteps])
}

/** Validates the configuration, to avoid installing a service that exits immediately. */
async function requireValidConfig(context: CommandContext): Promise<NodeConfig> {
  const { file, named } = resolveConfigFile(context)
  const { loaded, errors } = await validateConfig({ file, named, env: {}, flags: {} })
  if (loaded === null) {
    throw new OtaError('CONFIG_INVALID', errors.map(formatConfigError).join('; '), {
      hint: 'for details, run: ota-node config check'
    })
  }
  if (loaded.config.network !== null || loaded.config.invite !== null) return loaded.config
  throw new OtaError('CONFIG_INVALID', `no network is configured in ${file}`, {
    hint: 'run instead: ota-node setup INVITE'
  })
}

async function resolveSockets({ app }: NodeConfig): Promise<UnitOptions['sockets']> {
  if (app.listen.length === 0) {
    throw new OtaError('USAGE', '--socket needs an address in [app] listen', {
      hint: 'write it as: listen = ["http=tcp:0.0.0.0:8080"]'
    })
  }
  const sockets = app.listen.map(async (text) => {
    const [name = '', address = ''] = text.split('=')
    return { name, address: await numericAddress(address.replace(/^tcp:/, '')) }
  })
  return await Promise.all(sockets)
}

/** Returns the missing or outdated units. Overwriting an edited unit requires `force`. */
async function unitsToWrite(
  disk: Disk,
  folder: string,
  { files, force }: { readonly files: readonly UnitFile[]; readonly force: boolean }
): Promise<readonly UnitFile[]> {
  const changed: UnitFile[] = []
  for (const file of files) {
    const existing = await readUnit(disk, folder, file.file)
    if (existing === file.text) continue
    if (existing !== null && !force && !isOutdatedUnit(existing, file.text)) {
      throw new OtaError('USAGE', `${join(folder, file.file)} exists with different content`, {
        hint: 'put changes in a drop-in (systemctl edit); --force overwrites the unit'
      })
    }
    changed.push(file)
  }
  return changed
}
