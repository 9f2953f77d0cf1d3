import type { Command } from '../../shared/program.ts'

/** Help and flags of `config show` and `config check`. Neither needs a daemon. */
export const configCommands: readonly Command[] = [
  {
    name: 'config show',
    usage: `Usage: ota-node config show [--home DIR] [--config FILE] [--json]

Prints every setting and its origin: a flag, an OTA_NODE_SECTION_KEY variable, a file, or the
default. Prints an error instead if the configuration is invalid.

Example:
  $ ota-node config show
`,
    flags: {},
    args: { min: 0, max: 0, what: 'nothing' },
    run: async (context) => (await import('../commands/config.ts')).show(context)
  },
  {
    name: 'config check',
    usage: `Usage: ota-node config check [--home DIR] [--config FILE] [--json]

Validates the configuration and lists every error with its file, line and key. Exits with 2 if
there are errors.

Example:
  $ ota-node config check --config /etc/upswell/demo.toml
`,
    flags: {},
    args: { min: 0, max: 0, what: 'nothing' },
    run: async (context) => (await import('../commands/config.ts')).check(context)
  }
]
