import type { Command } from '../../shared/program.ts'

/** Help and flags of `doctor`. */
export const doctorCommand: Command = {
  name: 'doctor',
  description: `Checks this machine and home, with or without a running daemon. Each check reports ok, warn or
fail, with a suggested fix. Exits with 1 if any check fails. The checks create temporary jails,
copies and sockets, but leave the home unchanged.`,
  run: async (context) => (await import('../commands/doctor.ts')).run(context)
}
