import { versionCommand, type Command, type Program } from '../shared/program.ts'
import { VERSION } from '../../core/base/package-version.ts'
import { requireLinux } from '../../host/system/linux-only.ts'
import { bundleCommands } from './definitions/import-export.ts'
import { configCommands } from './definitions/config.ts'
import { doctorCommand } from './definitions/doctor.ts'
import { serviceCommands } from './commands/install.ts'
import { joinCommand } from './definitions/join.ts'
import { offlineCommands } from './definitions/verify-trust.ts'
import { longRunningCommands, setupCommand } from './definitions/run.ts'
import { option } from '../shared/flag-spec.ts'
import { withService, type ServiceSource } from './select-service.ts'
import { overview, summary } from './overview.ts'
import { controlCommands } from './definitions/control.ts'
import { resetIdentityCommand } from './definitions/reset-identity.ts'

function linuxOnly(command: Command, platform: NodeJS.Platform): Command {
  const hint = 'use ota-publish to sign, or upswell/updater to let an app update itself'
  const run: Command['run'] = async (context) => {
    requireLinux('ota-node', hint, platform)
    return await command.run(context)
  }
  return { ...command, run }
}

const systemServices: ServiceSource = async () =>
  await (await import('../../daemon/systemd/installed-services.ts')).installedServices()

/** The `ota-node` command table, used for dispatch, help and suggestions. */
export function nodeProgram(
  platform = process.platform,
  services: ServiceSource = systemServices
): Program {
  const commands = [
    joinCommand,
    resetIdentityCommand,
    ...longRunningCommands,
    ...controlCommands,
    ...bundleCommands,
    ...serviceCommands,
    doctorCommand
  ].map((command) => linuxOnly(command, platform))
  // These only read files.
  commands.push(...offlineCommands, ...configCommands)
  return {
    name: 'ota-node',
    version: VERSION,
    overview,
    summary,
    flags: { service: option('NAME', 'the installed service, if this machine has several') },
    commands: [
      linuxOnly(setupCommand, platform),
      ...commands.map((command) => withService(command, services)),
      versionCommand('ota-node', VERSION)
    ]
  }
}
