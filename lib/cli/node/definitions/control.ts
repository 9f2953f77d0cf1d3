import { OtaError } from '../../../core/base/errors.ts'
import { option, toggle, type FlagTable } from '../../shared/flag-spec.ts'
import type { Command, CommandContext, CommandResult } from '../../shared/program.ts'

/** Help and flags of the commands that look at a node without controlling it. */
const inspectCommands: readonly Command[] = [
  {
    name: 'quarantine ls',
    description: `Lists the releases that this node will not start, each with one of three causes.
"own" means that the release failed here. "fleet" means that the release was halted or aborted.
"host" means a problem of this machine, such as a full disk or a port in use; the node tries again
later, and does not count the failure against the release.`,
    run: async (context) => (await import('../commands/inspect.ts')).quarantine(context)
  },
  {
    name: 'history',
    description: `Prints this node's upgrade history, oldest first, back to the last compaction of its journal.
Works without a running daemon.`,
    run: async (context) => (await import('../commands/inspect.ts')).history(context)
  },
  {
    name: 'logs',
    description: `Prints the app's stdout and stderr, also while no daemon runs. For the output of
a failed shadow run or hook, see ota-node why.`,
    flags: {
      follow: {
        ...toggle('keep printing new output, across upgrades and log rotation'),
        short: 'f'
      },
      lines: { ...option('COUNT', 'start with the last COUNT lines; default 100'), short: 'n' },
      process: option('NAME', 'only the output of this process; "web" is that of "start"'),
      events: toggle("print the node's events as JSON lines instead")
    },
    examples: ['-n 20'],
    run: async (context) => (await import('../commands/logs.ts')).logs(context)
  },
  {
    name: 'exec',
    synopsis: ['[--] COMMAND [ARG]...'],
    description: `Runs a command with the installed release's user, folder and environment, or in
a new container of its image, and exits with the command's code. The command can use your
terminal, and an upgrade does not interrupt the command.`,
    flags: {
      expand: toggle('fill in placeholders such as {state} in the arguments, as in "start"')
    },
    examples: ['sh', 'bin/rails console', '--expand du -sh {state}'],
    args: { min: 0, max: Infinity, what: 'a command' },
    rest: true,
    run: async (context) => (await import('../commands/exec.ts')).exec(context)
  },
  {
    name: 'versions',
    description: `Prints the hourly fleet census: the number of nodes and the share of each release, platform and
supported era, by count and by invite weight. Fleets above 1,000 nodes are sampled, and ± gives
the 95 % margin of error. With --json, shares are in parts per million.`,
    run: async (context) => (await import('../commands/inspect.ts')).versions(context)
  },
  {
    name: 'metrics',
    description: "Prints this node's state in Prometheus text format, for a textfile collector.",
    run: async (context) => (await import('../commands/inspect.ts')).metrics(context)
  }
]

/** Help and flags of the commands that query or control a running daemon. */
const overrideGuard =
  toggle(`stop the app without waiting for the other members of its cluster, even
  if the cluster then loses its quorum`)

export const controlCommands: readonly Command[] = [
  {
    name: 'status',
    description: `Shows the running release, its rollout and any problem. --long adds the rollback
target, isolation, limits, the last shadow run, trust expiry and beacon freshness. Exits with 0,
or the code of the most severe condition: app stopped by an era (40), operator action required
(22), app unhealthy (20), a problem with the trust (12), no recent beacon (13), a problem with the
disk (30), on hold or halted (17), new settings that a reload has refused (75). On a server with several nodes, it shows all of them.`,
    run: async (context) => (await import('../commands/control.ts')).status(context)
  },
  {
    name: 'why',
    synopsis: ['[RELEASE]'],
    description: `Explains why a release is or is not installed, listing the unmet conditions.
With RELEASE, it also shows that release's signers and notes, its folder, and which files and settings
differ from the running release. --long lists every condition. It also shows this node's position in the rollout order, and the
signers' random values from which that position is computed.`,
    examples: ['r8qqpy5c'],
    args: { min: 0, max: 1, what: 'one release' },
    run: async (context) => (await import('../commands/control.ts')).why(context)
  },
  daemonCommand('check', {
    description: 'Asks peers for updates now. Exits with 4 if there is nothing new.'
  }),
  daemonCommand('hold', {
    description: `Puts this node on hold: it starts no upgrade until the given time, or until unhold. The hold survives restarts. The
app keeps running, and an upgrade already on trial finishes normally.`,
    example: '--until 6h --reason "trade show"',
    flags: {
      until: option('TIME', 'a duration such as 6h, or a date and time'),
      reason: option('TEXT', 'shown by "status" and "why"')
    },
    args: async ({ flags }) => ({
      ...optionalArg('until', await untilMs(flags.text('until'))),
      ...optionalArg('reason', flags.text('reason'))
    })
  }),
  daemonCommand('unhold', { description: 'Resumes upgrades after a hold.' }),
  daemonCommand('pin', {
    description: 'Accepts only this release until unpin.',
    names: ['release']
  }),
  daemonCommand('unpin', { description: 'Removes the pin.' }),
  daemonCommand('skip', {
    description: 'Skips this release. Later releases are installed as usual.',
    names: ['release']
  }),
  daemonCommand('unskip', { description: 'Undoes a skip.', names: ['release'] }),
  daemonCommand('apply', {
    description: `Approves a release that waits for this node's operator, as every release does
with --level stage. The node then installs the release when its turn comes. If the release has
failed on this node, the node tries it again.

No flag skips a check of the release. It must still be signed, attested if the trust requires
that, and allowed by the release order and the floor. It must not be paused, halted, aborted or
rejected with rollback. The node still checks the release's requirements, and does the shadow run and the
trial.`,
    synopsis: '[RELEASE]',
    example: 'r8qqpy5c --now',
    maxArgs: 1,
    flags: {
      now: toggle(`start immediately on this node, ignoring rollout order, random delay, bake time and
        earlier rollouts; this node's result then counts only if no member is left to take a turn`),
      'skip-window': toggle('ignore maintenance windows'),
      force: overrideGuard
    },
    args: ({ args, flags }) => ({
      release: args[0] ?? '',
      ...optionalArg('now', flags.has('now') ? 'yes' : null),
      ...optionalArg('force', flags.has('force') ? 'yes' : null),
      ...optionalArg('skip-window', flags.has('skip-window') ? 'yes' : null)
    })
  }),
  daemonCommand('vote', {
    description: `Casts this node's vote on a release that requires one. No node starts the
release until the vote has passed. You can change the vote until voting closes; ota-node why shows
the tally.`,
    synopsis: 'RELEASE yes|no|abstain',
    names: ['release', 'choice'],
    example: 'r8qqpy5c no --reason "breaks arm64"',
    flags: { reason: option('TEXT', 'at most 64 bytes, visible to the whole network') },
    args: ({ args, flags }) => ({
      release: args[0] ?? '',
      choice: args[1] ?? '',
      ...optionalArg('reason', flags.text('reason'))
    })
  }),
  daemonCommand('rollback', {
    description: `Rolls back to the previous version and blocks the current one. Waits until that
version serves; exits with 22 if it does not start, and with 75 at --timeout, by default 15m.`,
    flags: {
      to: option('RELEASE', 'fail unless RELEASE is the previous version'),
      'accept-loss':
        toggle(`if the previous version cannot read the app's current data, return to the data from
        before the migration; the newer data stays on disk, unused. If the app has converted its own
        data, only the program goes back, and you must restore a backup; the command then exits with 20,
        since no app runs until you have`),
      force: overrideGuard
    },
    args: ({ flags }) => ({
      ...optionalArg('to', flags.text('to')),
      ...optionalArg('force', flags.has('force') ? 'yes' : null),
      ...optionalArg('accept-loss', flags.has('accept-loss') ? 'yes' : null)
    })
  }),
  {
    name: 'restart',
    description: `Starts a new process of the app and hands over to it, as in an upgrade. Use this
after you change a file that the app reads when it starts. If the new process fails, the old
process keeps serving, and the command exits with 20.`,
    flags: { force: overrideGuard },
    run: async (context) => (await import('../commands/control.ts')).restart(context)
  },
  {
    name: 'stop-run',
    synopsis: ['PROCESS'],
    description: `Stops the current run of a scheduled process, and the background tasks of its earlier
runs, and waits until they have ended. The schedule goes on. Exits with 4 if nothing of it runs.
With the name release-command, it ends a release command that hangs.`,
    examples: ['report', 'release-command'],
    args: { min: 1, max: 1, what: 'the name of a scheduled process' },
    run: async (context) => (await import('../commands/control.ts')).stopRun(context)
  },
  daemonCommand('keep', {
    description: `Keeps the running release when the node cannot finish an upgrade or a rollback,
and waits for your decision.`
  }),
  {
    name: 'quit',
    description: `Stops the app, daemon and launcher, like sending SIGTERM to ota-node run, and waits
until they have exited. A service
stays stopped until systemctl starts it or the machine boots.`,
    flags: {
      'keep-app':
        toggle(`leave the app running unsupervised until the next ota-node run, and discard its
        output; needs an app that owns its sockets (level 1 or 2, or no proxy)`)
    },
    run: async (context) => (await import('../commands/quit.ts')).quit(context)
  },
  daemonCommand('gc', {
    description: `Removes the previous version now. Normally it is kept until a day after the fleet
completes the current release. State left behind by a rollback is never removed.`,
    example: '--force',
    force: 'you will no longer be able to roll back'
  }),
  daemonCommand('quarantine clear', {
    description: `Clears a release's quarantine, whatever the cause. The release is evaluated again and may
start within a second; hold this node first to prevent that.`,
    names: ['release'],
    example: 'r8qqpy5c --force',
    force: 'the recorded failure of this release will be disregarded'
  }),
  daemonCommand('label', {
    description: 'Sets labels on this node and prints all of them. NAME= removes a label.',
    synopsis: 'NAME=VALUE...',
    example: 'site=berlin',
    maxArgs: 32,
    args: ({ args }) => ({ labels: args.join(',') })
  }),
  ...inspectCommands
]

type DaemonArgs = Readonly<Record<string, string>>

interface DaemonCommandSpec {
  readonly description: string
  /** Names of the required positional arguments. */
  readonly names?: readonly string[]
  /** The arguments in the usage line. Defaults to `names`. */
  readonly synopsis?: string
  readonly example?: string
  /** The maximum number of arguments, if some are optional. */
  readonly maxArgs?: number
  readonly flags?: FlagTable
  /** If set, the command requires `--force`; the text explains the consequence. */
  readonly force?: string
  /** Builds the arguments sent to the daemon. Defaults to the positionals, keyed by `names`. */
  readonly args?: (context: CommandContext) => DaemonArgs | Promise<DaemonArgs>
}

function daemonCommand(name: string, spec: DaemonCommandSpec): Command {
  const { description, names = [], flags = {}, force } = spec
  const synopsis = spec.synopsis ?? names.join(' ').toUpperCase()
  const maxArgs = spec.maxArgs ?? names.length
  return {
    name,
    synopsis: [force === undefined ? synopsis : `${synopsis} --force`.trim()],
    description,
    flags: force === undefined ? flags : { ...flags, force: toggle(`required: ${force}`) },
    examples: [spec.example ?? names.map(() => 'r8qqpy5c').join(' ')],
    args: {
      min: names.length,
      max: maxArgs,
      what: maxArgs === 0 ? 'nothing' : (names[0] ?? 'those')
    },
    run: async (context) => await runDaemonCommand(context, name, spec)
  }
}

async function runDaemonCommand(
  context: CommandContext,
  name: string,
  spec: DaemonCommandSpec
): Promise<CommandResult> {
  const { names = [], force } = spec
  const positionals = Object.fromEntries(
    names.map((key, index) => [key, context.args[index] ?? ''])
  )
  const args = (await spec.args?.(context)) ?? positionals
  if (force !== undefined && !context.flags.has('force')) {
    throw new OtaError('USAGE', `${name} needs --force: ${force}`, {
      hint: `see first: ota-node ${name.startsWith('quarantine') ? 'quarantine ls' : 'status'}`
    })
  }
  if (context.dryRun) return { message: `would ask the daemon to ${name}` }
  return await (await import('../commands/control.ts')).sendCommand(context, name, args)
}

function optionalArg(name: string, value: string | null): Readonly<Record<string, string>> {
  return value === null ? {} : { [name]: value }
}

/** Converts `--until` to the Unix milliseconds that the daemon expects. */
async function untilMs(text: string | null): Promise<string | null> {
  const { parseDateTime } = await import('../../../host/system/date-time.ts')
  return text === null ? null : String(parseDateTime(text, '--until', Date.now()))
}
