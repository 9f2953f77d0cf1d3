import type { Command } from '../../frame/program.ts'

/** `ota-node doctor`: what this machine and this node can and cannot do, in words. */
export const doctor: Command = {
  name: 'doctor',
  usage: `Usage: ota-node doctor [--home DIR] [--config FILE] [--json]

Looks at this machine and this home, with or without a running daemon, and says of each thing ok,
warn or fail, what was found, and what to do next. Exit 1 if anything fails. It tries what it says:
jails, copies and sockets are made once and thrown away; nothing of the home is changed.

Example:
    $ ota-node doctor
`,
  flags: {},
  args: { min: 0, max: 0, what: 'nothing' },
  run: async (context) => (await import('./run.ts')).run(context)
}
