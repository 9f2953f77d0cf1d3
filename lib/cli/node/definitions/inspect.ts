import type { Command } from '../../shared/program.ts'

/** Help and flags of the read-only commands. */
export const inspectCommands: readonly Command[] = [
  {
    name: 'quarantine ls',
    usage: `Usage: ota-node quarantine ls [--home DIR] [--json]

Lists quarantined releases and the cause: host (a local problem with disk, permissions, ports or
other processes; retried, and never counted against the release), own (the release failed here),
or fleet (halted or aborted until the signers resume it).

Example:
  $ ota-node quarantine ls
`,
    flags: {},
    args: { min: 0, max: 0, what: 'nothing' },
    run: async (context) => (await import('../commands/inspect.ts')).quarantine(context)
  },
  {
    name: 'history',
    usage: `Usage: ota-node history [--home DIR] [--json]

Prints this node's upgrade history, oldest first, back to the last compaction of its journal.
Works without a running daemon.

Example:
  $ ota-node history
`,
    flags: {},
    args: { min: 0, max: 0, what: 'nothing' },
    run: async (context) => (await import('../commands/inspect.ts')).history(context)
  },
  {
    name: 'logs',
    usage: `Usage: ota-node logs [-f] [-n COUNT] [--home DIR] [--json]

Prints the app's stdout and stderr, also while no daemon runs. For the output of a failed shadow or
hook, see ota-node why.

  -f, --follow       keep printing new output, across upgrades and log rotation
  -n, --lines COUNT  start with the last COUNT lines; default 100

Example:
    $ ota-node logs -n 20
`,
    flags: { follow: { type: 'switch', short: 'f' }, lines: { type: 'text', short: 'n' } },
    args: { min: 0, max: 0, what: 'nothing' },
    run: async (context) => (await import('../commands/logs.ts')).logs(context)
  },
  {
    name: 'versions',
    usage: `Usage: ota-node versions [--home DIR] [--json]

Prints the hourly fleet census: the number of nodes and the share of each release, platform and
supported era, by count and by invite weight. Fleets above 1,000 nodes are sampled, and ± gives
the 95 % margin of error. With --json, shares are in parts per million.

Example:
  $ ota-node versions
`,
    flags: {},
    args: { min: 0, max: 0, what: 'nothing' },
    run: async (context) => (await import('../commands/inspect.ts')).versions(context)
  },
  {
    name: 'metrics',
    usage: `Usage: ota-node metrics [--home DIR]

Prints this node's state in Prometheus text format, for a textfile collector.

Example:
  $ ota-node metrics
`,
    flags: {},
    args: { min: 0, max: 0, what: 'nothing' },
    run: async (context) => (await import('../commands/inspect.ts')).metrics(context)
  }
]
