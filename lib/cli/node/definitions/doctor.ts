import type { Command } from '../../shared/program.ts'

/** Help and flags of `doctor`. */
export const doctorCommand: Command = {
  name: 'doctor',
  usage: `Usage: ota-node doctor [--home DIR] [--config FILE] [--json]

Checks this machine and home, with or without a running daemon. Each check reports ok, warn or
fail, with a suggested fix. Exits with 1 if any check fails. The checks create temporary jails,
copies and sockets, but leave the home unchanged.

Example:
  $ ota-node doctor
`,
  flags: {},
  args: { min: 0, max: 0, what: 'nothing' },
  run: async (context) => (await import('../commands/doctor.ts')).run(context)
}
