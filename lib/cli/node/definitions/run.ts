import type { FlagTable } from '../../shared/flags.ts'
import type { Command } from '../../shared/program.ts'

const runFlags: FlagTable = {
  network: { type: 'text' },
  invite: { type: 'text' },
  slot: { type: 'text' },
  peers: { type: 'list' },
  bootstrap: { type: 'text' },
  rendezvous: { type: 'switch' },
  relay: { type: 'switch' },
  'relay-through': { type: 'list' },
  host: { type: 'text' },
  port: { type: 'text' },
  level: { type: 'text' },
  name: { type: 'text' },
  channel: { type: 'text' },
  listen: { type: 'list' },
  mirror: { type: 'list' }
}

const networkFlagsHelp = `
  --network JOIN             the output of "ota-publish join"; or use --invite
  --invite FILE --slot N     join as a member, whose reports count; the default slot is random
  --peers HOST:PORT#KEY,...  peers to always connect to
  --bootstrap HOST:PORT,...  use these instead of the public DHT; none: use only --peers
  --rendezvous               let other nodes bootstrap from this one when there is no DHT
  --relay                    relay connections for peers behind symmetric NAT
  --relay-through ADDRESS    use this relay, as shown by its "status"; repeatable
  --host ADDRESS --port N    where to listen for peers
  --mirror URL|DIR           fallback when no peer has the data; repeatable`

/** Help and flags of the long-running commands: launcher, daemon and seeder. */
export const longRunningCommands: readonly Command[] = [
  {
    name: 'run',
    usage: `Usage: ota-node run [--network JOIN | --invite FILE] [FLAG]... [-- COMMAND [ARG]...]

Runs a network's app and keeps it up to date. The launcher owns the public ports and starts a daemon
that manages upgrades. COMMAND overrides the release's start command. Flags override the home's
configuration.${networkFlagsHelp}
  --listen NAME=tcp:ADDR:PORT  address for a listener named under "listen" in ota.json
  --name NAME                shown by "ota-publish nodes"; default: the host name, if enrolled
  --channel C                default stable
  --level L                  auto; stage: download, then wait for "apply"; notify: only report

Example:
  $ ota-node run --invite demo.invite --listen http=tcp:127.0.0.1:8080
`,
    flags: runFlags,
    args: { min: 0, max: 0, what: 'nothing' },
    rest: true,
    run: async (context) => (await import('../commands/run.ts')).run(context)
  },
  {
    name: 'daemon',
    usage: 'Usage: ota-node daemon\n\nInternal command, started by ota-node run.\n',
    flags: runFlags,
    args: { min: 0, max: 0, what: 'nothing' },
    rest: true,
    run: async (context) => (await import('../commands/run.ts')).daemon(context)
  },
  {
    name: 'seed',
    usage: `Usage: ota-node seed [--network JOIN | --invite FILE] [FLAG]...

Serves a network's statements, evidence and releases to peers without running the app.${networkFlagsHelp}

Example:
  $ ota-node seed --network JOIN --port 49737
`,
    flags: runFlags,
    args: { min: 0, max: 0, what: 'nothing' },
    run: async (context) => (await import('../commands/run.ts')).seed(context)
  }
]
