import type { Command } from '../../frame/program.ts'

/** Commands about the configuration of a home; they need no daemon. */
export const configs: readonly Command[] = [
  {
    name: 'config show',
    usage: `Usage: ota-node config show [--home DIR] [--config FILE] [--json]

Prints every value of the configuration and who set it: a flag, a variable OTA_NODE_SECTION_KEY, a
file, or nobody (default). What is wrong with it is said instead.

Example:
    $ ota-node config show
`,
    flags: {},
    args: { min: 0, max: 0, what: 'nothing' },
    run: async (context) => (await import('./show.ts')).show(context)
  },
  {
    name: 'config check',
    usage: `Usage: ota-node config check [--home DIR] [--config FILE] [--json]

Reads the configuration as a daemon would and lists everything that is wrong with it at once, each
with its file, line and key. Exit 2 if anything is.

Example:
    $ ota-node config check --config /etc/upswell/demo.toml
`,
    flags: {},
    args: { min: 0, max: 0, what: 'nothing' },
    run: async (context) => (await import('./show.ts')).check(context)
  }
]
