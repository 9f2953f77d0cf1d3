/** Commands that serve releases to the fleet and show its state. */
import { hidden, option, outputFlag, repeatable, toggle } from '../../shared/flag-spec.ts'
import type { Command } from '../../shared/program.ts'
import { keyFlags, networkFlags, signFlags, syncFlags } from './shared-flags.ts'

const optionalRelease = { min: 0, max: 1, what: 'one release' }

export const fleetCommands: readonly Command[] = [
  {
    name: 'seed',
    synopsis: ['[RELEASE]...'],
    description: `Serves releases to peers until you stop the command. By default it serves the
last ten releases of each channel, and deletes the stored downloads of older releases.`,
    flags: {
      mirror: option('DIR', 'also keep a mirror folder up to date; see "export --mirror"'),
      upload: option(
        'SIZE',
        `upload limit per second for trees and patches, such as 500kB or 2MB; statements are not
        limited`
      ),
      tcp: option('PORT', 'also accept peers on this TCP port'),
      ...networkFlags
    },
    args: { min: 0, max: 64, what: 'ids of releases' },
    run: async (context) => (await import('../commands/join-seed.ts')).seed(context)
  },
  {
    name: 'export',
    synopsis: ['[RELEASE] (-o FILE | --mirror DIR)'],
    description: `Writes a bundle for offline nodes: all statements, plus the trees and patches of
RELEASE for every platform (by default, each channel's latest release that is not aborted).
"ota-node import FILE" verifies the bundle like data from a peer. Also prints the current join
string.`,
    flags: {
      output: outputFlag('FILE', 'the bundle to write; replaces an existing file'),
      mirror: option(
        'DIR',
        `update a mirror folder with the last ten releases of each channel, or only RELEASE. Serve
        it from a web server or file share and list it under [mirrors] urls in the node
        configuration`
      ),
      ...syncFlags
    },
    examples: ['-o r8.bundle'],
    args: optionalRelease,
    run: async (context) => (await import('../commands/export.ts')).exportRelease(context)
  },
  {
    name: 'status',
    description: `Shows what is in service, what is rolling out and what the rollout is waiting
for. Exits 75 if no peer answers, and otherwise 0. --json prints the data of the dashboard.`,
    flags: networkFlags,
    run: async (context) => (await import('../commands/status.ts')).status(context)
  },
  {
    name: 'watch',
    synopsis: ['[RELEASE]'],
    description: `Shows each channel's rollout as a read-only peer: stage, evidence, brakes,
disputes and freshness. After a halt, offers to draft and sign an abort on a terminal, and
otherwise prints the command. Without peers the state is unknown. Exits 0 regardless of the state;
a script can read the state with --json.`,
    flags: {
      once: toggle('print once, after syncing with peers'),
      // Signing the abort runs `sign`, which reads these.
      ...hidden(signFlags),
      ...keyFlags,
      ...networkFlags
    },
    examples: ['--once'],
    args: optionalRelease,
    run: async (context) => (await import('../commands/watch.ts')).watch(context)
  },
  {
    name: 'nodes',
    description: `Lists each node's name, labels, version and state, when it was last seen, and why it
waits or failed. Above 1,024 nodes the list is a random sample. Exits 75 if no peer answers.`,
    flags: {
      state: option('S', 'only nodes in this state, such as failed, waiting or offline'),
      channel: option('C', 'only nodes of this channel'),
      label: repeatable('K=V', 'only nodes with this label'),
      ...networkFlags
    },
    examples: ['--state failed'],
    run: async (context) => (await import('../commands/nodes.ts')).nodes(context)
  },
  {
    name: 'why',
    synopsis: ['[NODE]'],
    description: `Shows the last failures of a node, with their output and failing routes, and every
command that can help. NODE is a name or key that "nodes" shows. Without it, the command explains the
fleet's current problems. Nodes encrypt their answers for the signers, so you need a signing key. Exits
with 16 if NODE does not share its failures, and with 75 if it does not answer.`,
    flags: {
      channel: option('C', 'only the node of this channel, on a server that has several'),
      ...keyFlags,
      ...networkFlags
    },
    examples: ['web-7'],
    args: { min: 0, max: 1, what: 'the name or key of a node' },
    run: async (context) => (await import('../commands/why.ts')).why(context)
  },
  {
    name: 'dashboard',
    description:
      'Serves a live, read-only page about the fleet, and Prometheus metrics at /metrics. Needs no keys.',
    flags: {
      install: toggle(
        `keep it running as a systemd service, with a user and a home of its own; needs root. With
        --invite FILE, the machine need not have joined the network`
      ),
      listen: option('[HOST:]PORT', 'default 127.0.0.1:7480; the page has no login'),
      'allow-host': repeatable('NAME', 'accept this name in the Host header'),
      webhook: option(
        'URL',
        `POST problems, halts, stalls, completions and trust expiry; default $OTA_WEBHOOK_URL. Requests are
        signed if $OTA_WEBHOOK_SECRET is set`
      ),
      'webhook-format': option(
        'F',
        'json, slack, mattermost, discord or teams; default by the URL'
      ),
      ...networkFlags
    },
    run: async (context) => (await import('../commands/dashboard.ts')).dashboard(context)
  }
]
