import type { Command } from '../../frame/program.ts'

/** Commands by which releases travel as files; what they need is loaded late. */
export const bundles: readonly Command[] = [
  {
    name: 'import',
    usage: `Usage: ota-node import FILE [--all] [--home DIR] [--json]

Takes in a bundle as if a peer had brought it: every statement is judged, bytes are stored only for
releases that have their quorum here and only if they make the signed core, and the node installs by
its own rules. A file that is not whole is refused whole. The daemon reads it, if one runs; else the
next start finds what was taken.
  --all                      bytes of all platforms, to carry them for others

Example:
    $ ota-node import r8.bundle
`,
    flags: { all: { type: 'switch' } },
    args: { min: 1, max: 1, what: 'a file' },
    run: async (context) => (await import('./ask.ts')).importFile(context)
  },
  {
    name: 'export',
    usage: `Usage: ota-node export [RELEASE] -o FILE | --mirror DIR [--home DIR] [--json]

Writes one file for a node that nobody reaches: all statements, and the bytes of RELEASE for this
platform, patches as far as they are here; without RELEASE, of the newest release of this channel.
Prints the newest join string with its checkpoint.
  -o, --output FILE          a file that is there already is replaced
  --mirror DIR               instead: brings a folder up to date, with the newest ten releases of
                             this channel whose bytes are here, that a plain web server or a
                             share gives to nodes ([mirrors] in their configuration)

Example:
    $ ota-node export -o r8.bundle
`,
    flags: { output: { type: 'text', short: 'o' }, mirror: { type: 'text' } },
    args: { min: 0, max: 1, what: 'one release' },
    run: async (context) => (await import('./ask.ts')).exportFile(context)
  }
]
