import { option, toggle } from '../../shared/flag-spec.ts'
import type { Command } from '../../shared/program.ts'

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
