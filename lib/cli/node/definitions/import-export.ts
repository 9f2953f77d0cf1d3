import { option, outputFlag, toggle } from '../../shared/flag-spec.ts'
import type { Command } from '../../shared/program.ts'

/** Help and flags of `import` and `export`. */
export const bundleCommands: readonly Command[] = [
  {
    name: 'import',
    synopsis: ['FILE'],
    description: `Imports a bundle, validating it like data from a peer. Content is stored only if its release has a
quorum and it matches the signed hash. The node's usual install rules apply. A damaged file is
rejected entirely. If no daemon is running, the import takes effect at the next start.`,
    flags: { all: toggle('import content for all platforms, to seed it to other nodes') },
    examples: ['r8.bundle'],
    args: { min: 1, max: 1, what: 'a file' },
    run: async (context) => (await import('../commands/import-export.ts')).importFile(context)
  },
  {
    name: 'export',
    synopsis: ['[RELEASE] (-o FILE | --mirror DIR)'],
    description: `Writes a bundle for an offline node: all statements, plus the content and available patches of
RELEASE for this platform. RELEASE defaults to the latest release of this channel that is not
known to be halted or aborted. Prints the latest join string with its checkpoint.`,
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
