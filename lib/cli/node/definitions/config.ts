import type { Command } from '../../shared/program.ts'

/** Help and flags of `config show` and `config check`. Neither needs a daemon. */
export const configCommands: readonly Command[] = [
  {
    name: 'config show',
    description: `Prints every setting and its origin: a flag, an OTA_NODE_SECTION_KEY variable, a file, or the
default. Prints an error instead if the configuration is invalid.`,
    run: async (context) => (await import('../commands/config.ts')).show(context)
  },
  {
    name: 'config check',
    description: `Validates the configuration and lists every error with its file, line and key. Exits with 2 if
there are errors.`,
    examples: ['--config /etc/upswell/demo.toml'],
    run: async (context) => (await import('../commands/config.ts')).check(context)
  }
]
