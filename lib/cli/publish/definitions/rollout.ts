/** Commands that control or simulate rollouts, and those for eras. */
import { option, outputFlag, repeatable, toggle } from '../../shared/flag-spec.ts'
import type { Command } from '../../shared/program.ts'
import {
  decisionFlags,
  decisionHelp,
  keyFlags,
  networkFlags,
  oneRelease,
  reachFlags,
  stopHelp
} from './shared-flags.ts'

const controlFlags = {
  reason: option('TEXT', 'explanation shown to signers and operators'),
  output: outputFlag('REQ', 'default COMMAND-RELEASE.req'),
  ...decisionFlags
}

const eraName = { min: 1, max: 1, what: 'the name of an era' }
const eraFlags = { output: outputFlag('REQ', 'default era-NAME-N.req'), ...decisionFlags }

export const rolloutCommands: readonly Command[] = [
  {
    name: 'pause',
    synopsis: ['RELEASE'],
    description: `Stops nodes from starting the release until it is resumed.${decisionHelp}${stopHelp}`,
    flags: controlFlags,
    examples: ['cque4cxk --reason "looking into it"'],
    args: oneRelease,
    run: async (context) => (await import('../commands/control.ts')).pauseRelease(context)
  },
  {
    name: 'abort',
    synopsis: ['RELEASE'],
    description: `Ends a rollout, and returns the upgraded nodes to their previous version. The
default plan spreads those rollbacks over ten seconds for each node of the fleet, up to ten
minutes. Only a resume lifts an abort.${decisionHelp}${stopHelp}`,
    flags: {
      floor: option('RELEASE|self', 'the oldest release that nodes may run'),
      ...controlFlags
    },
    examples: ['cque4cxk --reason "loses data"'],
    args: oneRelease,
    run: async (context) => (await import('../commands/control.ts')).abortRelease(context)
  },
  {
    name: 'resume',
    synopsis: ['RELEASE'],
    description: `Continues a rollout after a pause, a brake or a builder's dispute, or tries a
halted release again. Lists the brakes and disputes that this home knows. With --peers or
--bootstrap, asks peers for them first.${decisionHelp}`,
    flags: {
      wait: toggle(`follow the rollout and exit with its result, as "release --wait" does`),
      lift: repeatable('ID', 'the block to lift; by default, prompts for each'),
      exclude: repeatable(
        'KEY',
        'ignore the reports of this node, until the next resume; KEY as "nodes" shows it'
      ),
      ...controlFlags
    },
    examples: ['cque4cxk --lift 8yqe3w5n'],
    args: oneRelease,
    run: async (context) => (await import('../commands/control.ts')).resumeRelease(context)
  },
  {
    name: 'retire',
    synopsis: ['CHANNEL'],
    description: `Ends a channel, to make room for another. The channel's releases are deleted,
and its nodes keep running their app. A new release opens the channel again.${decisionHelp}`,
    flags: { ...controlFlags, output: outputFlag('REQ', 'default retire-CHANNEL.req') },
    examples: ['pr-12'],
    args: { min: 1, max: 1, what: 'a channel' },
    run: async (context) => (await import('../commands/control.ts')).retireChannel(context)
  },
  {
    name: 'widen',
    synopsis: ['RELEASE [--to STAGE | --all]'],
    description: `Advances a rollout to a later stage of its plan. Also continues a rollout that
is blocked because the release uses more resources, or halted because a worker prints more errors. With
--all, every node upgrades now. Requires a quorum. Never overrides another halt, a brake or a pause.

In an open network, it accepts the failures reported so far. A later failure blocks the rollout
again, except after --all.${decisionHelp}`,
    flags: {
      to: option(
        'STAGE',
        `stage number as shown by "watch", 2 or higher; not available in a small fleet's plan,
        which upgrades node by node`
      ),
      all: toggle(
        `finish the rollout now, half of the nodes at a time; nodes still roll back if the release
        fails`
      ),
      ...controlFlags
    },
    examples: ['cque4cxk --to 3 --reason "baked over the weekend"', '2.0.0 --all'],
    args: oneRelease,
    run: async (context) => (await import('../commands/control.ts')).widenRelease(context)
  },
  {
    name: 'brake',
    synopsis: ['RELEASE --reason TEXT'],
    description: `Blocks a rollout immediately with one brake key: no further node starts the
release. When the brake expires, the current stage's observation period starts
again. Each key may have one active brake per release and issue three per epoch. A brake
that a pause, an abort or a halt has confirmed is not counted.`,
    flags: {
      reason: option(
        'TEXT',
        `explanation, at most 96 bytes; prefix it with "security:", "data-loss:" or "outage:" to set
        the category`
      ),
      for: option('D', '1m to 24h, from when a node receives it; default 24h'),
      ...reachFlags,
      ...keyFlags,
      ...networkFlags
    },
    examples: ['cque4cxk --reason "security: keys leak into the log" --for 6h'],
    args: oneRelease,
    run: async (context) => (await import('../commands/brake-attest.ts')).brake(context)
  },
  {
    name: 'rehearse',
    description: `Runs a rollout on a simulated fleet that decides as real nodes do. Nothing is signed
or sent; the same seed gives the same result.`,
    flags: {
      plan: option(
        'P',
        'auto (default), standard, short, small, urgent, fast, intermittent, or a policy file'
      ),
      nodes: option('N', 'the nodes whose reports count, 1 to 1000000, default 10000'),
      followers: option(
        'N',
        'simulate a public network with this many further nodes that have no invite, 0 to 100000'
      ),
      open: toggle(`simulate an open network; the default if this home's network is open`),
      base: option(
        'SHARE',
        `share of nodes that fail by chance while a stage is observed, on either version; default
        1%. With traffic the default is 0, unless the effect is crash`
      ),
      traffic: option(
        'N',
        `requests per second and node, 0 to 1000, with 1% errors and four outages a day; default 10
        if the effect or plan needs it, else 0. \`verify\` stands for no traffic and a verify command
        that passes`
      ),
      effect: option(
        'none|crash=5x|errors=5x|latency=3x|latency=+20%|restart=+1%|NAME',
        `crash multiplies the new version's failure rate, and errors its failed requests; latency
        slows its responses; restart adds failures to any restart, on either version; default none.
        crash=50x@3 affects only group 3 of eight. Bad releases by NAME: 404, route-errors, route-hang,
        tail-latency, probed-latency, late-errors. Good ones: fix-404, fix-route, cold-errors,
        cold-latency, mix-shift, long-polls, scanner, double-load, small-latency`
      ),
      partition: option('30%@2h+6h', 'disconnect 30% of nodes, 2h after the release, for 6h'),
      offline: option('SHARE', 'share of nodes that are offline for half of each day'),
      liars: option(
        '2%[:failed|ok|controls|silent|lost]',
        `share of nodes that misreport: "failed" (default) or "ok" for the new version, "failed"
        for the old version (controls), no reports at all (silent), or no reports on the new
        version (lost)`
      ),
      tiers: option('30%,10%', 'shares of normal and critical nodes, which upgrade later'),
      shadows: option(
        '30%[:failed|unable]',
        `share of nodes on which the release fails both its shadow run and in production (failed),
        or which cannot do a shadow run (unable); by default every shadow run passes`
      ),
      runs: option('R', '1 to 10000 runs with seeds N, N+1, ...; default 1'),
      seed: option('N', 'random seed, a non-negative integer; default 1'),
      html: option('FILE', 'write a self-contained HTML report with plots')
    },
    examples: ['--nodes 10000 --effect crash=5x --seed 1'],
    run: async (context) => (await import('../commands/rehearse.ts')).rehearse(context)
  },
  {
    name: 'era announce',
    synopsis: ['NAME'],
    description: `Announces an era, a named switch that all nodes will make at the same time. Once
the announcement is published, each node reports whether its release supports the era ("eras" in
ota.json) and warns if it does not. Nothing switches yet.${decisionHelp}`,
    flags: {
      share: option('S', 'fleet support required before a date can be set; default 95%'),
      censuses: option('N', 'consecutive hourly censuses with that support, 1 to 4; default 3'),
      notice: option('D', 'minimum notice before the era begins; 72h or more, default 7d'),
      ...eraFlags
    },
    examples: ['mesh-2 -o mesh-2.req'],
    args: eraName,
    run: async (context) => (await import('../commands/era.ts')).eraAnnounce(context)
  },
  {
    name: 'era date',
    synopsis: ['NAME (--at TIME | --at-counter NAME:N)'],
    description: `Sets or moves the start of an announced era. All nodes switch at that time; a node
whose release does not support the era stops its app. Exits 40 if peers report too little support.${decisionHelp}`,
    flags: {
      at: option('TIME', '8d, 2026-11-21T18:00 (local) or 2026-11-21T18:00:00Z'),
      'at-counter': option(
        'NAME:N',
        'a counter the app reports, such as a block height: height:120000'
      ),
      force: toggle('set the date with no minimum support'),
      'if-short': option(
        'postpone|fail',
        `set the date before support is reached; if support is still short a day before, wait for a
        new date (postpone) or abandon the era (fail)`
      ),
      ...eraFlags
    },
    examples: ['mesh-2 --at 8d -o date.req'],
    args: eraName,
    run: async (context) => (await import('../commands/era.ts')).eraDate(context)
  },
  {
    name: 'era cancel',
    synopsis: ['NAME'],
    description: `Cancels an era that has not begun yet.${decisionHelp}`,
    flags: {
      force: toggle(
        'cancel even in the last 48 hours; nodes that are disconnected will still begin the era'
      ),
      ...eraFlags
    },
    examples: ['mesh-2 -o cancel.req'],
    args: eraName,
    run: async (context) => (await import('../commands/era.ts')).eraCancel(context)
  },
  {
    name: 'era show',
    description: 'Lists each era with its start date and the fleet support reported by peers.',
    flags: networkFlags,
    run: async (context) => (await import('../commands/era.ts')).eraShow(context)
  }
]
