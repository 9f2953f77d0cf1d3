import { basename, join, resolve } from 'node:path'
import { OtaError } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import type { UnitFile, UnitOptions } from '../../../daemon/systemd/unit-files.ts'
import { option, toggle } from '../../shared/flag-spec.ts'
import type { Command, CommandContext, CommandResult } from '../../shared/program.ts'
import type { NodeConfig } from '../../../host/config/schema.ts'
import { resolveConfigFile, resolveHome } from '../paths.ts'

const nameFlag = option('NAME', "the name of the service; default the home's folder name")
const rootFlag = option('DIR', 'use DIR/etc/systemd/system')

/** `ota-node install` and `uninstall`, which manage a home's systemd units. */
export const serviceCommands: readonly Command[] = [
  {
    name: 'install',
    description: `Writes the systemd unit ota-node@NAME.service for this home, and prints the command
that starts it. For a new node, use setup.`,
    flags: {
      name: nameFlag,
      socket:
        toggle(`add a socket unit for each [app] listen address, so that connections queue while
        the launcher restarts`),
      root: rootFlag,
      force: toggle('replace existing units that differ'),
      'dry-run': toggle('print the units')
    },
    examples: ['--home /var/lib/upswell/demo --dry-run'],
    run: install
  },
  {
    name: 'uninstall',
    description: `Removes the units that setup or install wrote for this home. The home, including its keys, state and
installed versions, is left unchanged.`,
    flags: { now: toggle('also stop the node and its app'), name: nameFlag, root: rootFlag },
    examples: ['--now'],
    run: uninstall
  }
]

interface Target {
  readonly name: string
  readonly folder: string
  readonly isLiveSystem: boolean
}

async function resolveTarget(context: CommandContext): Promise<Target> {
  const { serviceName } = await import('../../../daemon/systemd/unit-files.ts')
  const { installedServices, unitFolder } =
    await import('../../../daemon/systemd/installed-services.ts')
  const root = context.flags.text('root')
  const folder = root === null ? unitFolder : join(resolve(root), unitFolder)
  const home = resolveHome(context)
  const installed = (await installedServices(folder)).find((service) => service.home === home)
  const name = context.flags.text('name') ?? installed?.name ?? serviceName(basename(home))
  return { name, folder, isLiveSystem: root === null }
}

async function install(context: CommandContext): Promise<CommandResult> {
  const { realDisk } = await import('../../../host/system/disk.ts')
  const { logFormatOf, serviceFile, unitFiles } =
    await import('../../../daemon/systemd/unit-files.ts')
  const { ownProgram, readUnit, writeUnit } = await import('../../../daemon/systemd/write-units.ts')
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
    // A program may be reading the JSON events of an existing service.
    log: existing === null ? 'journal' : logFormatOf(existing),
    sockets: context.flags.has('socket') ? await resolveSockets(config) : []
  })
  if (context.dryRun) {
    for (const file of files) printUnit(context, folder, file)
    return { message: `would write ${files.map((unit) => unit.file).join(', ')}` }
  }
  const changed = await unitsToWrite(disk, folder, { files, force: context.flags.has('force') })
  for (const file of changed) await writeUnit(disk, folder, file)
  const units = files.map(({ file }) => file)
  const start = startCommand(units)
  const done = changed.length === 0 ? 'is already installed' : 'is installed'
  const data = { name, folder, files: units, wrote: changed.map(({ file }) => file), next: start }
  const nextSteps = isLiveSystem ? [`start it with: ${start}`] : []
  return context.out.conclude('install', data, [
    `ota-node@${name} ${done} in ${folder}`,
    ...nextSteps
  ])
}

async function uninstall(context: CommandContext): Promise<CommandResult> {
  const { isUnitOf } = await import('../../../daemon/systemd/unit-files.ts')
  const { realDisk } = await import('../../../host/system/disk.ts')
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
  const { systemctl } = await import('../../../daemon/systemd/service-manager.ts')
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
  const { formatConfigError, validateConfig } = await import('../../../host/config/read-config.ts')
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
  const { numericAddress } = await import('../../../daemon/systemd/socket-address.ts')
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
  const { isOutdatedUnit } = await import('../../../daemon/systemd/unit-files.ts')
  const { readUnit } = await import('../../../daemon/systemd/write-units.ts')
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

function printUnit({ out }: CommandContext, folder: string, { file, text }: UnitFile): void {
  const path = join(folder, file)
  out.result('unit', { path, text }, [`# ${path}`, ...text.trimEnd().split('\n')])
}

function startCommand(units: readonly string[]): string {
  const names = units.map((file) => file.replace('.service', '')).join(' ')
  return `systemctl daemon-reload && systemctl enable --now ${names}`
}
