import { VERSION } from '../../core/base/package-version.ts'
import { versionCommand, type Program } from '../shared/program.ts'
import { fleetCommands } from './definitions/fleet.ts'
import { releaseCommands } from './definitions/release.ts'
import { rolloutCommands } from './definitions/rollout.ts'
import { setupCommands } from './definitions/setup.ts'
import { signingCommands } from './definitions/signing.ts'
import { remoteCommands } from './definitions/remote.ts'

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
      ...remoteCommands,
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

/** Printed by `ota-publish help`. It must fit on one screen. */
const summary = `Usage: ota-publish COMMAND [FLAG]...

Ships signed releases of a program to every node that runs it.

Daily commands
  init                        once: create a network, with a key and an invite
  release DIR                 pack, sign and publish a new version
  sign [NAME]                 review and sign what another signer has drafted
  status                      show what is in service and what is rolling out
  nodes                       list the nodes; dashboard: as a live web page
  env set NAME                set a secret or other variable on every node
  logs [NODE] [-f]            show the app's output
  rollback                    publish the previous version again
  abort RELEASE               end a rollout and roll its nodes back
  revoke NODE                 remove a node from the network

More help
  ota-publish help COMMAND    a command's flags and examples
  ota-publish help --all      every command, and the flags that all of them take

Example:
  $ ota-publish init --name demo
  $ ota-publish release app
`

/** The list of commands printed by `ota-publish help --all`. */
const overview = `Usage: ota-publish COMMAND [FLAG]...

Ships new versions of a program, signed by k of n people, to every node that runs it.

Setup
  keys new                 create a signing key; also keys list, card, export, import
  init                     create a network; with only --name, a private one
  join                     join a network, or print its join string
  invite, revoke           grant or revoke node membership
  rekey                    update who can read private releases
  trust show               show roles and signers; also trust propose, rotate, revoke

Release
  try DIR                  start the app as a node would, and run its checks
  release DIR              pack, sign, publish and seed in one step
  promote RELEASE          publish the same files on another channel
  rollback                 publish the files of the previous release again

Single steps and progress
  pack TREE                prepare a folder for release
  propose PACK             draft a release and write its signing request
  review REQ               show the contents of a request
  sign [NAME|REQ]          list the open requests, or sign one
  verify REQ SIG...        list present and missing signatures
  commit REQ SIG...        publish a request that has its quorum
  seed                     serve releases until nodes have them
  status                   show what is in service and what is rolling out
  watch                    follow a rollout, with its evidence
  nodes, dashboard         show every node, as a table or a live web page
  why NODE                 show a node's last failures with their output

Running app
  env set NAME             set a variable; also env import, unset, undo, ls
  logs [NODE]              show the app's output
  restart [NODE]           hand over to a fresh process, one node at a time
  stop-run PROCESS         stop a scheduled run that hangs

Rollout control
  brake RELEASE            block a rollout for up to a day, with one key
  pause, resume RELEASE    pause or resume a rollout
  abort RELEASE            end a rollout and roll nodes back
  widen RELEASE            advance a rollout to a later stage
  retire CHANNEL           end a channel, to make room for another

Other
  rehearse                 run a rollout on a simulated fleet
  attest, endorse RELEASE  approve a release as a builder or auditor
  era show                 list fleet-wide switchovers; also era announce,
                           date, cancel
  beacon run               let nodes detect withheld updates
  export                   write releases to a bundle file or mirror folder
  log, show ID, version    list statements, show one, or print the version

REQ is a signing request and SIG a signature file; neither contains secrets. For a command's flags
and examples, run: ota-publish help COMMAND

Example:
  $ ota-publish rehearse --nodes 5000 --effect crash=5x
`
