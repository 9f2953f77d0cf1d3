import { option, toggle } from '../../shared/flag-spec.ts'
import type { Command } from '../../shared/program.ts'

/** Help and flags of the commands that look at a node without controlling it. */
export const inspectCommands: readonly Command[] = [
  {
    name: 'quarantine ls',
    description: `Lists quarantined releases and the cause: host (a local problem with disk, permissions, ports or
other processes; retried, and never counted against the release), own (the release failed here),
or fleet (halted or aborted until the signers resume it).`,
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
    description: `Prints the app's stdout and stderr, also while no daemon runs. For the output of a failed shadow or
hook, see ota-node why.`,
    flags: {
      follow: {
        ...toggle('keep printing new output, across upgrades and log rotation'),
        short: 'f'
      },
      lines: { ...option('COUNT', 'start with the last COUNT lines; default 100'), short: 'n' },
      events: toggle("print a service's events as JSON lines instead")
    },
    examples: ['-n 20'],
    run: async (context) => (await import('../commands/logs.ts')).logs(context)
  },
  {
    name: 'exec',
    synopsis: ['[--] COMMAND [ARG]...'],
    description: `Runs a command with the installed release's user, folder and environment, or in a new container
of its image, and exits with the command's code. It gets a terminal if there is one, and an upgrade
does not interrupt it.`,
    examples: ['sh', 'bin/rails console'],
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
