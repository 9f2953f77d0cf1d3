import type { Command } from '../../frame/program.ts'

/** Commands that look and change nothing. */
export const looks: readonly Command[] = [
  {
    name: 'quarantine ls',
    usage: `Usage: ota-node quarantine ls [--home DIR] [--json]

Releases that are kept from starting here, and why: host (this machine: disk, rights, port,
neighbour; tried again, never a vote), own (it failed here), fleet (halted or aborted; ends with a
resume of the signers).

Example:
    $ ota-node quarantine ls
`,
    flags: {},
    args: { min: 0, max: 0, what: 'nothing' },
    run: async (context) => (await import('./look.ts')).quarantine(context)
  },
  {
    name: 'history',
    usage: `Usage: ota-node history [--home DIR] [--json]

What this node did, from its journal, oldest first; also while no daemon runs. The journal is made
short from time to time, and begins there.

Example:
    $ ota-node history
`,
    flags: {},
    args: { min: 0, max: 0, what: 'nothing' },
    run: async (context) => (await import('./look.ts')).history(context)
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
    run: async (context) => (await import('./logs.ts')).logs(context)
  },
  {
    name: 'versions',
    usage: `Usage: ota-node versions [--home DIR] [--json]

What the fleet runs, as its nodes say once an hour: its size, and the share of each release,
platform and supported era, by count and by the weight of the invites. Fleets of up to 1,000 nodes
are counted; above it is a sample, and ± holds 95 times in 100. Shares of --json are in millionths.

Example:
    $ ota-node versions
`,
    flags: {},
    args: { min: 0, max: 0, what: 'nothing' },
    run: async (context) => (await import('./look.ts')).versions(context)
  },
  {
    name: 'metrics',
    usage: `Usage: ota-node metrics [--home DIR]

The state of this node as Prometheus text, for a file that a collector reads.

Example:
    $ ota-node metrics
`,
    flags: {},
    args: { min: 0, max: 0, what: 'nothing' },
    run: async (context) => (await import('./look.ts')).metrics(context)
  }
]
