/** Lets commands use the home of an installed service, without `--home`. */
import { accessSync, constants, existsSync } from 'node:fs'
import { join } from 'node:path'
import { errorCode, isOtaError, OtaError } from '../../core/base/errors.ts'
import { formatTable } from '../../core/base/format-text.ts'
import type { InstalledService } from '../../daemon/systemd/installed-services.ts'
import type { Command, CommandContext, CommandResult } from '../shared/program.ts'
import { resolveConfigFile, resolveHome } from './paths.ts'

/** Returns the installed services. Tests supply their own. */
export type ServiceSource = () => Promise<readonly InstalledService[]>

/** These set up or start a home, or only read files, so they use a service only if it is named. */
const explicitOnly = ['join', 'run', 'daemon', 'seed', 'verify']

export function withService(command: Command, source: ServiceSource): Command {
  const run: Command['run'] = async (context) => {
    const services = await selectServices(context, command, source)
    const [service] = services
    if (service === undefined) return await command.run(context)
    if (services.length === 1) return await runFor(service, context, command)
    if (command.name === 'status') return await runForEach(services, context, command)
    throw selectionError(`this machine has ${services.length} services`, services)
  }
  return { ...command, run }
}

/** A service that is down does not hide the others. The first that is not well gives the exit code. */
async function runForEach(
  services: readonly InstalledService[],
  context: CommandContext,
  command: Command
): Promise<CommandResult> {
  const results: (CommandResult & { readonly name: string })[] = []
  for (const service of services) {
    const { name, home } = service
    const heading = [...(results.length === 0 ? [] : ['']), `service ${name} (${home})`]
    context.out.result('service', { name, home }, heading)
    try {
      results.push({ ...(await runFor(service, context, command)), name })
    } catch (error) {
      if (!isOtaError(error)) throw error
      const { code, message, hint } = error
      context.out.result('error', { name, code, message }, hint ? [message, hint] : message)
      results.push({ name, code, message, data: {} })
    }
  }
  const data = { services: results.map(({ name, code, data: status }) => ({ name, code, status })) }
  const worst = results.find(({ code }) => code !== undefined)
  if (worst?.code === undefined) return { data }
  return { data, code: worst.code, message: `service ${worst.name}: ${worst.message}` }
}

async function runFor(
  service: InstalledService,
  context: CommandContext,
  command: Command
): Promise<CommandResult> {
  if (!['install', 'uninstall'].includes(command.name)) requireAccess(service)
  const { name, home, config } = service
  try {
    return (await command.run({ ...context, home, config: context.config ?? config })) ?? {}
  } catch (cause) {
    if (!isOtaError(cause, 'NO_PEERS') || cause.cause === undefined) throw cause
    const unit = `ota-node@${name}`
    const hint = `start it with: systemctl start ${unit}; for its log, see: journalctl -u ${unit}`
    throw new OtaError(cause.code, cause.message, { hint, cause })
  }
}

/** Empty if the command uses a home instead. */
async function selectServices(
  context: CommandContext,
  { name: command, flags = {} }: Command,
  source: ServiceSource
): Promise<readonly InstalledService[]> {
  const name = context.flags.text('service')
  if (name !== null) {
    if (context.home !== null) throw new OtaError('USAGE', 'pass either --service or --home')
    const services = await source()
    const found = services.find((service) => service.name === name)
    if (found !== undefined) return [found]
    throw selectionError(`there is no service "${name}"`, services)
  }
  if (context.home !== null || context.config !== null || explicitOnly.includes(command)) return []
  // `install` and `uninstall` can name their unit and another root folder.
  if ('root' in flags && (context.flags.has('root') || context.flags.has('name'))) return []
  const services = await source()
  if (services.length === 0) return []
  const home = resolveHome(context)
  if (existsSync(home) || existsSync(resolveConfigFile(context).file)) {
    const other = services.find((service) => service.home !== home)
    if (other) context.out.note(`using ${home}; for a service, pass --service ${other.name}`)
    return []
  }
  return services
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
