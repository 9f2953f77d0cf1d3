import type { Command, Program } from '../frame/program.ts'
import { VERSION } from '../version.ts'
import { bundles } from './bundle/index.ts'
import { configs } from './config/index.ts'
import { doctor } from './doctor/index.ts'
import { services } from './install.ts'
import { join } from './join.ts'
import { offline } from './offline/index.ts'
import { stayers } from './stayers.ts'
import { usage } from './usage.ts'
import { words } from './words/index.ts'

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
    join,
    ...stayers,
    ...words,
    ...bundles,
    ...offline,
    ...configs,
    ...services,
    doctor,
    versionCommand
  ]
  return { name: 'ota-node', version: VERSION, usage, commands, hasHomes: true }
}
