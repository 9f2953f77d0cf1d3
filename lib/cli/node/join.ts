import type { Command } from '../frame/program.ts'

/** `ota-node join`: writes the few lines a home needs to belong to a network. */
export const join: Command = {
  name: 'join',
  usage: `Usage: ota-node join JOIN [--invite FILE] | FILE [--slot N] [--home DIR]

Writes the configuration of this home for a network: from its join string, or from an invite file,
which carries it. The node makes its own key and takes its slot of the invite at its first run.
Without --slot the slot is drawn; nodes made from one image number their slots. Every other setting
is written by hand beside it, or given as a flag of run.

Example:
    $ ota-node join demo.invite --slot 3
`,
  flags: { slot: { type: 'text' }, invite: { type: 'text' } },
  args: { min: 1, max: 1, what: 'a join string or an invite file' },
  // Loaded lazily: the command table must load without native addons, so that `doctor` can run.
  run: async (context) => (await import('./config/join.ts')).run(context)
}
