import type { Command, Program } from '../frame/program.ts'
import { VERSION } from '../version.ts'
import { bundleCommands } from './bundle/index.ts'
import { configCommands } from './config/index.ts'
import { doctorCommand } from './doctor/index.ts'
import { serviceCommands } from './install.ts'
import { joinCommand } from './join.ts'
import { offlineCommands } from './offline/index.ts'
import { longRunningCommands } from './stayers.ts'
import { usage } from './usage.ts'
import { controlCommands } from './words/index.ts'

const versionCommand: Command = {
  name: 'version',
  usage: 'Usage: ota-node version\n',
  flags: {},
  args: { min: 0, max: 0, what: 'nothing' },
  run: async ({ out }) => {
    out.result('version', { version: VERSION }, `ota-node ${VERSION}`)
    return await Promise.resolve({ data: { version: VERSION } })
  }
}

/** The `ota-node` command table, used for dispatch, help and suggestions. */
export function nodeProgram(): Program {
  const commands = [
    joinCommand,
    ...longRunningCommands,
    ...controlCommands,
    ...bundleCommands,
    ...offlineCommands,
    ...configCommands,
    ...serviceCommands,
    doctorCommand,
    versionCommand
  ]
  return { name: 'ota-node', version: VERSION, usage, commands, hasHomes: true }
}
