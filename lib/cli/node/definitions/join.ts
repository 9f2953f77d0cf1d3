import type { Command } from '../../shared/program.ts'

/** Help and flags of `join`. */
export const joinCommand: Command = {
  name: 'join',
  usage: `Usage: ota-node join JOIN [--invite FILE] | FILE [--slot N] [--home DIR]

Configures this home for a network, from a join string or an invite file. On its first run the node
generates a key and claims a slot of the invite. The slot is random unless --slot is given.
For other settings, edit the configuration file or pass flags to run.

Example:
  $ ota-node join demo.invite --slot 3
`,
  flags: { slot: { type: 'text' }, invite: { type: 'text' } },
  args: { min: 1, max: 1, what: 'a join string or an invite file' },
  // Loaded lazily: the command table must load without native addons, so that `doctor` can run.
  run: async (context) => (await import('../commands/join.ts')).run(context)
}
