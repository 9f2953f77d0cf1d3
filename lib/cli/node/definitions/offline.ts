import { option, outputFlag, toggle } from '../../shared/flag-spec.ts'
import type { Command } from '../../shared/program.ts'

/** Help and flags of `verify` and `trust`, which need neither network nor daemon. */
export const offlineCommands: readonly Command[] = [
  {
    name: 'verify',
    synopsis: ['FILE|DIR'],
    description: `Verifies signed records offline, without writing or importing anything. Accepts
a statement, a request or signature (.req, .sig), a card, an invite, a bundle, a mirror, a dump of
feed blocks (one per line), or a folder of these such as trusted/. For a bundle or mirror it also
hashes every core and lists the included releases. Records are checked against each other in trust
order, against the network given by --network, and against the trust state of --home. Exits with
the code of the first invalid record.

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

/** Help and flags of `import` and `export`. */
export const bundleCommands: readonly Command[] = [
  {
    name: 'import',
    synopsis: ['FILE'],
    description: `Imports a bundle, validating it like data from a peer. A release's files are
stored only if the release has enough signatures and the files match the signed hash. The node's
usual install rules apply. A damaged file is rejected entirely. If no daemon is running, the
import takes effect at the next start.`,
    flags: { all: toggle('import content for all platforms, to seed it to other nodes') },
    examples: ['r8.bundle'],
    args: { min: 1, max: 1, what: 'a file' },
    run: async (context) => (await import('../commands/import-export.ts')).importFile(context)
  },
  {
    name: 'export',
    synopsis: ['[RELEASE] (-o FILE | --mirror DIR)'],
    description: `Writes a bundle for an offline node: all statements, plus the content and
available patches of RELEASE for this platform. RELEASE defaults to the latest release of this
channel that is not known to be halted or aborted. Also prints the current join string.`,
    flags: {
      output: outputFlag('FILE', 'the bundle to write; an existing file is replaced'),
      mirror: option(
        'DIR',
        `update a mirror folder instead, with the locally available content of this channel's latest
        ten releases; serve it from a web server or file share and list it under [mirrors] on other nodes`
      )
    },
    examples: ['-o r8.bundle'],
    args: { min: 0, max: 1, what: 'one release' },
    run: async (context) => (await import('../commands/import-export.ts')).exportFile(context)
  }
]
