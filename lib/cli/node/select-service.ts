/** Lets commands use the home of an installed service, without `--home`. */
import { accessSync, constants, existsSync } from 'node:fs'
import { join } from 'node:path'
import { errorCode, isOtaError, OtaError } from '../../core/base/errors.ts'
import { formatTable } from '../../core/base/format-text.ts'
import type { InstalledService } from '../../daemon/systemd/installed-services.ts'
import type { Command, CommandContext } from '../shared/program.ts'
import { resolveConfigFile, resolveHome } from './paths.ts'

/** Returns the installed services. Tests supply their own. */
export type ServiceSource = () => Promise<readonly InstalledService[]>

/** These set up or start a home, or only read files, so they use a service only if it is named. */
const explicitOnly = ['join', 'run', 'daemon', 'seed', 'verify']

export function withService(command: Command, source: ServiceSource): Command {
  const run: Command['run'] = async (context) => {
    const service = await selectService(context, command, source)
    if (service === null) return await command.run(context)
    if (!['install', 'uninstall'].includes(command.name)) requireAccess(service)
    const { name, home, config } = service
    try {
      return await command.run({ ...context, home, config: context.config ?? config })
    } catch (cause) {
      if (!isOtaError(cause, 'NO_PEERS') || cause.cause === undefined) throw cause
      const unit = `ota-node@${name}`
      const hint = `start it with: systemctl start ${unit}; for its log, see: journalctl -u ${unit}`
      throw new OtaError(cause.code, cause.message, { hint, cause })
    }
  }
  return { ...command, run }
}

async function selectService(
  context: CommandContext,
  { name: command, flags = {} }: Command,
  source: ServiceSource
): Promise<InstalledService | null> {
  const name = context.flags.text('service')
  if (name !== null) {
    if (context.home !== null) throw new OtaError('USAGE', 'pass either --service or --home')
    const services = await source()
    const found = services.find((service) => service.name === name)
    if (found !== undefined) return found
    throw selectionError(`there is no service "${name}"`, services)
  }
  if (context.home !== null || context.config !== null || explicitOnly.includes(command))
    return null
  // `install` and `uninstall` can name their unit and another root folder.
  if ('root' in flags && (context.flags.has('root') || context.flags.has('name'))) return null
  const services = await source()
  const [first] = services
  if (first === undefined) return null
  const home = resolveHome(context)
  if (existsSync(home) || existsSync(resolveConfigFile(context).file)) {
    const other = services.find((service) => service.home !== home)
    if (other) context.out.note(`using ${home}; for a service, pass --service ${other.name}`)
    return null
  }
  if (services.length === 1) return first
  throw selectionError(`this machine has ${services.length} services`, services)
}

function selectionError(text: string, services: readonly InstalledService[]): OtaError {
  const [first] = services
  if (first === undefined) {
    return new OtaError('USAGE', text, { hint: 'create one with: ota-node setup INVITE' })
  }
  const rows = formatTable(services.map(({ name, home }) => [`  ${name}`, home]))
  return new OtaError('USAGE', `${text}; choose one of:\n${rows.join('\n')}`, {
    hint: `add its name to the command, as in --service ${first.name}`,
    facts: { services: services.map(({ name }) => name).join(',') }
  })
}

function requireAccess({ name, home }: InstalledService): void {
  try {
    accessSync(join(home, 'run'), constants.X_OK)
  } catch (cause) {
    // A service that has never run has no such folder.
    if (errorCode(cause) !== 'EACCES') return
    throw new OtaError('NO_PERMISSION', `the service ${name} belongs to another user`, {
      hint: 'run the command again with sudo',
      cause
    })
  }
}
