import { option } from '../../shared/flag-spec.ts'
import type { Command } from '../../shared/program.ts'

/** Help and flags of `verify` and `trust`, which need neither network nor daemon. */
export const offlineCommands: readonly Command[] = [
  {
    name: 'verify',
    synopsis: ['FILE|DIR'],
    description: `Verifies signed records offline, without writing or importing anything. Accepts a statement, a
request or answer (.req, .sig), a card, an invite, a bundle, a mirror, a dump of feed blocks (one
per line), or a folder of these such as trusted/. For a bundle or mirror it also hashes every core
and lists the included releases. Records are checked against each other in trust order, against
the network given by --network, and against the trust state of --home. Exits with the code of the
first invalid record.

A DIR that contains ota.json is treated as an installed version: its files are hashed and compared
with the releases known to the home.`,
    flags: { network: option('JOIN', 'the network that the records must belong to') },
    examples: ['r8.req --home /var/lib/upswell'],
    args: { min: 1, max: 1, what: 'a file or a folder' },
    run: async (context) => {
      const { verify } = await import('../commands/verify.ts')
      return await verify(context)
    }
  },
  {
    name: 'trust',
    description: `Prints this node's trust state as JSON: network, checkpoint, roles, trust chain, releases and their
signers, controls, floors, eras, revocations, pending statements, feeds, freshness, brakes and
attestations. Reads the home's files if no daemon is running.`,
    examples: ['--home /var/lib/upswell'],
    run: async (context) => {
      const { trust } = await import('../commands/trust.ts')
      return await trust(context)
    }
  }
]
