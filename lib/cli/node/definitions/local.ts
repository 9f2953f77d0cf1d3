import { hidden, option, repeatable, section, toggle } from '../../shared/flag-spec.ts'
import type { Command } from '../../shared/program.ts'

const memberFlags = {
  network: option('JOIN', 'the output of "ota-publish join"; or use --invite'),
  invite: option('FILE', 'join as a member, whose reports count'),
  slot: option('N', 'the slot of the invite to claim; default a random one')
}

const appFlags = {
  listen: repeatable(
    'NAME=tcp:ADDR:PORT',
    'address for a listener named under "listen" in ota.json'
  ),
  processes: repeatable(
    'NAME,...',
    `run only these of the release's processes, where "web" is that of "start"; default all`
  ),
  'allow-activate': repeatable(
    'COMMAND',
    'let releases run this "activate" command with the privileges of the node'
  ),
  name: option(
    'NAME',
    `the node's name in "ota-publish nodes"; default the host name, if the node has an invite`
  ),
  channel: option('C', 'the channel; default stable'),
  level: option(
    'L',
    `what to do with a new release: install it (auto), download it and wait for "apply" (stage),
    or only report it (notify)`
  )
}

const networkFlags = section('Network', {
  peers: repeatable(
    'HOST:PORT#KEY,...',
    'peers to always connect to; over TCP, tcp://HOST:PORT#KEY'
  ),
  bootstrap: option(
    'HOST:PORT,...',
    'DHT nodes to use instead of the public DHT; with "none", find other nodes through --peers'
  ),
  rendezvous: toggle('let other nodes bootstrap from this one when there is no DHT'),
  relay: toggle('relay connections for peers behind symmetric NAT'),
  'relay-through': repeatable('ADDRESS', 'use this relay, as shown by its "status"'),
  host: option('ADDRESS', 'the address on which to listen for peers'),
  port: option('N', 'the port on which to listen for peers'),
  tcp: option('PORT', 'also accept peers on this TCP port; "status" prints the address'),
  mirror: repeatable('URL|DIR', 'a mirror to use when no peer has the data')
})

const runFlags = { ...memberFlags, ...appFlags, ...networkFlags }

/** Help and flags of the long-running commands: launcher, daemon and seeder. */
export const longRunningCommands: readonly Command[] = [
  {
    name: 'run',
    synopsis: ['[--network JOIN | --invite FILE] [-- COMMAND [ARG]...]'],
    description: `Runs a network's app and keeps it up to date. The launcher owns the public ports
and starts a daemon that manages upgrades. COMMAND overrides the release's start command. Flags
override the home's configuration. With --invite the flags are also saved, so that "ota-node run"
without flags starts the node again.`,
    flags: runFlags,
    examples: ['--invite demo.invite --listen http=tcp:127.0.0.1:8080'],
    rest: true,
    run: async (context) => (await import('../commands/run.ts')).run(context)
  },
  {
    name: 'daemon',
    description: 'Internal command, started by ota-node run.',
    flags: hidden(runFlags),
    examples: [],
    rest: true,
    run: async (context) => (await import('../commands/run.ts')).daemon(context)
  },
  {
    name: 'seed',
    synopsis: ['[--network JOIN | --invite FILE]'],
    description: `Runs a seeder, which stores a network's releases and reports and serves them to
peers. A seeder runs no app.`,
    flags: { ...memberFlags, ...hidden(appFlags), ...networkFlags },
    examples: ['--network JOIN --port 49737'],
    run: async (context) => (await import('../commands/run.ts')).seed(context)
  }
]

/** Help and flags of `setup`. */
export const setupCommand: Command = {
  name: 'setup',
  synopsis: ['INVITE|JOIN', '--service NAME'],
  description: `Sets up a node on this server. Creates a user for the app, a home in
/var/lib/upswell and a systemd service. Then starts the service and waits until the app serves. If
the app does not start, prints the cause. The command needs root and asks no questions. The invite
is not copied.

Run setup again to change settings. Omitted flags keep their values. If the environment changes,
the node hands over to a new process of the app, and keeps the old settings if that process fails.
Each network and channel gets a service of its own.`,
  flags: {
    service: option(
      'NAME',
      `the name of the service; default the invite's file name, followed by the channel unless
      that is stable`
    ),
    'env-file': option(
      'FILE',
      "copy these NAME=value lines into the home, as the app's environment"
    ),
    label: repeatable('NAME=VALUE', 'a label by which rollout plans can select this node'),
    ...hidden({ network: memberFlags.network, invite: memberFlags.invite }),
    slot: memberFlags.slot,
    ...appFlags,
    seed: toggle('run a seeder instead of the app, as the service NAME-seeder'),
    'no-wait': toggle('return once the node runs, without waiting for the app'),
    timeout: option('D', 'how long to wait for the app; default 5m without progress'),
    ...networkFlags
  },
  examples: ['demo.invite --env-file demo.env', 'demo.invite --channel worker --label site=berlin'],
  args: { min: 0, max: 1, what: 'an invite file or a join string' },
  run: async (context) => (await import('../commands/setup.ts')).run(context)
}

/** Help and flags of `config show` and `config check`. Neither needs a daemon. */
export const configCommands: readonly Command[] = [
  {
    name: 'config show',
    description: `Prints every setting and its origin: a flag, an OTA_NODE_SECTION_KEY variable, a file, or the
default. Prints an error instead if the configuration is invalid.`,
    run: async (context) => (await import('../commands/config.ts')).show(context)
  },
  {
    name: 'config check',
    description: `Validates the configuration and lists every error with its file, line and key. Exits with 2 if
there are errors.`,
    examples: ['--config /etc/upswell/demo.toml'],
    run: async (context) => (await import('../commands/config.ts')).check(context)
  }
]

/** Help and flags of `join`. */
export const joinCommand: Command = {
  name: 'join',
  synopsis: ['JOIN|INVITE'],
  description: `Configures this home for a network, from a join string or an invite file. On its first
run the node generates a key and claims a slot of the invite. For other settings, edit the
configuration file or pass flags to run.`,
  flags: {
    invite: option('FILE', 'an invite to use with JOIN'),
    slot: option('N', 'the slot of the invite to claim; default a random one')
  },
  examples: ['demo.invite --slot 3'],
  args: { min: 1, max: 1, what: 'a join string or an invite file' },
  // Loaded lazily: the command table must load without native addons, so that `doctor` can run.
  run: async (context) => (await import('../commands/join.ts')).run(context)
}

/** Help and flags of `reset-identity`. */
export const resetIdentityCommand: Command = {
  name: 'reset-identity',
  description: `Gives a stopped node a new key and slot, for example because its home is a copy of another node's.
Releases, app data, holds and pins are kept.`,
  flags: {
    slot: option('N', 'claim this unused slot; default a random one, unless "slot" is configured'),
    invite: option('FILE', 'use this invite instead of the configured one'),
    'keep-key': toggle('change only the slot or invite; the node may be running'),
    image: toggle('leave no identity, so that each copy of this home enrols at its first start')
  },
  examples: ['--slot 4'],
  run: async (context) => (await import('../commands/reset-identity.ts')).run(context)
}

/** Help and flags of `doctor`. */
export const doctorCommand: Command = {
  name: 'doctor',
  description: `Checks this machine and home, with or without a running daemon. Each check reports ok, warn or
fail, with a suggested fix. Exits with 1 if any check fails. The checks create temporary jails,
copies and sockets, but leave the home unchanged.`,
  run: async (context) => (await import('../commands/doctor.ts')).run(context)
}

const nameFlag = option('NAME', "the name of the service; default the home's folder name")
const rootFlag = option('DIR', 'use DIR/etc/systemd/system')

/** Help and flags of `install` and `uninstall`. */
export const serviceCommands: readonly Command[] = [
  {
    name: 'install',
    description: `Writes the systemd unit ota-node@NAME.service for this home, and prints the command
that starts it. For a new node, use setup.`,
    flags: {
      name: nameFlag,
      socket:
        toggle(`add a socket unit for each [app] listen address, so that connections queue while
        the launcher restarts`),
      root: rootFlag,
      force: toggle('replace existing units that differ'),
      'dry-run': toggle('print the units')
    },
    examples: ['--home /var/lib/upswell/demo --dry-run'],
    run: async (context) => (await import('../commands/install.ts')).install(context)
  },
  {
    name: 'uninstall',
    description: `Removes the units that setup or install wrote for this home. The home, including its keys, state and
installed versions, is left unchanged.`,
    flags: { now: toggle('also stop the node and its app'), name: nameFlag, root: rootFlag },
    examples: ['--now'],
    run: async (context) => (await import('../commands/install.ts')).uninstall(context)
  }
]
