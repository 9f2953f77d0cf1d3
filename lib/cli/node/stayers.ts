import type { FlagTable } from '../frame/flags.ts'
import type { Command } from '../frame/program.ts'

const runFlags: FlagTable = {
  network: { type: 'text' },
  invite: { type: 'text' },
  slot: { type: 'text' },
  peers: { type: 'list' },
  bootstrap: { type: 'text' },
  rendezvous: { type: 'switch' },
  host: { type: 'text' },
  port: { type: 'text' },
  level: { type: 'text' },
  channel: { type: 'text' },
  listen: { type: 'list' },
  mirror: { type: 'list' }
}

const network = `
  --network JOIN             what "ota-publish join" prints; or --invite
  --invite FILE --slot N     be a member: take part in the measurement; the slot is drawn by default
  --peers HOST:PORT#KEY,...  dialled always
  --bootstrap HOST:PORT,...  instead of the public DHT; none: peers only
  --rendezvous               let others begin at this node, where there is no DHT
  --host ADDRESS --port N    where to listen for peers
  --mirror URL|DIR           asked where no peer gives anything; several: once for each`

/** Commands that stay: the launcher, the daemon it starts, and the seeder. */
export const stayers: readonly Command[] = [
  {
    name: 'run',
    usage: `Usage: ota-node run [--network JOIN | --invite FILE] [FLAG]... [-- COMMAND [ARG]...]

Runs the app of the newest release of a network and keeps it new. The launcher holds the public
ports; a daemon below it decides. COMMAND replaces the start line of the release. What stands in the
configuration of the home need not be given.${network}
  --listen NAME=tcp:ADDR:PORT  where the app serves, by a name in "listen" of its ota.json
  --channel C                default stable
  --level L                  auto; stage: fetch, then wait for "apply"; notify: only tell

Example:
    $ ota-node run --invite demo.invite --listen http=tcp:127.0.0.1:8080
`,
    flags: runFlags,
    args: { min: 0, max: 0, what: 'nothing' },
    rest: true,
    run: async (context) => (await import('./run.ts')).run(context)
  },
  {
    name: 'daemon',
    usage: 'Usage: ota-node daemon\n\nStarted by ota-node run, not by hand.\n',
    flags: runFlags,
    args: { min: 0, max: 0, what: 'nothing' },
    rest: true,
    run: async (context) => (await import('./run.ts')).daemon(context)
  },
  {
    name: 'seed',
    usage: `Usage: ota-node seed [--network JOIN | --invite FILE] [FLAG]...

Carries statements, evidence and bytes of a network for others, and runs no app.${network}

Example:
    $ ota-node seed --network JOIN --port 49737
`,
    flags: runFlags,
    args: { min: 0, max: 0, what: 'nothing' },
    run: async (context) => (await import('./run.ts')).seed(context)
  }
]
