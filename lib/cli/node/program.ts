import { VERSION } from '../../core/base/package-version.ts'
import { requireLinux } from '../../host/system/packaged-host.ts'
import { versionCommand, type Command, type Program } from '../shared/program.ts'
import { option } from '../shared/flag-spec.ts'
import { bundleCommands, offlineCommands } from './definitions/offline.ts'
import {
  configCommands,
  longRunningCommands,
  setupCommand,
  joinCommand,
  resetIdentityCommand,
  doctorCommand,
  serviceCommands
} from './definitions/local.ts'
import { withService, type ServiceSource } from './select-service.ts'
import { controlCommands } from './definitions/control.ts'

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
    flags: { service: option('NAME', 'the service of the node, if this server has several nodes') },
    commands: [
      linuxOnly(setupCommand, platform),
      ...commands.map((command) => withService(command, services)),
      versionCommand('ota-node', VERSION)
    ]
  }
}

/** Printed by `ota-node help`. It must fit on one screen. */
const summary = `Usage: ota-node COMMAND [FLAG]...

Runs an app, keeps it up to date, and rolls back failed upgrades.

Daily commands
  setup INVITE             set up a node on this server, or change its settings
  run --network JOIN       follow a public network, in the foreground
  status                   show what runs here, and any problem
  logs [-f]                show the app's output
  exec COMMAND             run a console or a script as the app runs
  why                      explain why a release is not installed
  restart                  hand over to a fresh process of the app
  rollback                 roll this node back to the previous version
  doctor                   check this machine for problems

More help
  ota-node help COMMAND    a command's flags and examples
  ota-node help --all      every command, and the flags that all of them take

Example:
  $ ota-node setup demo.invite --env-file demo.env
`

/** The list of commands printed by `ota-node help --all`. */
const overview = `Usage: ota-node COMMAND [FLAG]...

Runs an app, keeps it up to date, and rolls back failed upgrades.

Set up
  setup INVITE             set up a node on this server, as a systemd service
  run                      run a node in the foreground
  join JOIN|INVITE         only configure a home
  seed                     serve releases to peers without the app
  install, uninstall       manage this home's systemd unit
  reset-identity           give a copied home its own key and slot
  doctor                   check this machine for problems

Inspect
  status                   show the running and the next release
  why [RELEASE]            explain why a release is or is not installed
  check                    ask peers for updates now
  history                  show the upgrade history
  logs [-f]                show the app's output
  exec COMMAND             run a console or a script as the app runs
  versions                 show the versions across the fleet
  metrics                  print Prometheus metrics

Control upgrades
  hold, unhold             put this node on hold, or end the hold
  pin, unpin RELEASE       accept only this release
  skip, unskip RELEASE     skip one release
  apply [RELEASE]          approve a release; --now: install immediately
  vote RELEASE yes|no      vote on a release
  restart                  hand over to a fresh process of the app
  stop-run PROCESS         stop a scheduled run that hangs
  rollback                 roll back to the previous version
  keep                     keep the running release after a stuck upgrade
  quarantine ls | clear    list or clear quarantined releases
  gc                       remove the previous version
  quit                     stop app and node; --keep-app: only the node

Other
  config show | check      print or validate the configuration
  label NAME=VALUE         set this node's labels
  verify FILE|DIR          verify statements, invites or installed files
  trust                    print the trust state as JSON
  import, export           transfer releases to offline nodes as files
  version

Each app has its own home. Commands use that of the installed service, unless you pass --home DIR
or $XDG_STATE_HOME/upswell/node exists. For a command's flags and examples, run: ota-node help COMMAND

Example:
  $ ota-node setup demo.invite --env-file demo.env
`
