import { VERSION } from '../../core/base/package-version.ts'
import { versionCommand, type Program } from '../shared/program.ts'
import { fleetCommands } from './definitions/fleet.ts'
import { releaseCommands } from './definitions/release.ts'
import { rolloutCommands } from './definitions/rollout.ts'
import { setupCommands } from './definitions/setup.ts'
import { signingCommands } from './definitions/signing.ts'
import { overview, summary } from './overview.ts'

/** Defines `ota-publish`. Commands import their handlers when they run, to keep startup fast. */
export function publishProgram(): Program {
  return {
    name: 'ota-publish',
    version: VERSION,
    overview,
    summary,
    commands: [
      ...setupCommands,
      ...releaseCommands,
      ...signingCommands,
      ...fleetCommands,
      ...rolloutCommands,
      versionCommand('ota-publish', VERSION)
    ],
    aliases: {
      'rollout status': ['watch', '--once'],
      'trust review': ['review'],
      'trust sign': ['sign'],
      'trust commit': ['commit'],
      'era activate': ['era date']
    }
  }
}
