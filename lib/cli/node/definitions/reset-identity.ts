import type { Command } from '../../shared/program.ts'

/** Help and flags of `reset-identity`. */
export const resetIdentityCommand: Command = {
  name: 'reset-identity',
  usage: `Usage: ota-node reset-identity [--slot N] [--invite FILE] [--keep-key] | --image

Gives a stopped node a new key and slot, for example because its home is a copy of another node's.
Releases, app data, holds and pins are kept.

  --slot N        claim this unused slot (default: a random one, unless "slot" is configured)
  --invite FILE   use this invite instead of the configured one
  --keep-key      change only the slot, when two different nodes claim the same one
  --image         leave no identity, so that each copy of this home enrols at its first start

Example:
  $ ota-node reset-identity --slot 4
`,
  flags: {
    slot: { type: 'text' },
    invite: { type: 'text' },
    'keep-key': { type: 'switch' },
    image: { type: 'switch' }
  },
  args: { min: 0, max: 0, what: 'nothing' },
  run: async (context) => (await import('../commands/reset-identity.ts')).run(context)
}
