import { option } from '../../shared/flag-spec.ts'
import type { Command } from '../../shared/program.ts'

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
