/** Command-line options of the main demo. */
import { parseArgs } from 'node:util'

export interface Options {
  readonly json: boolean
  readonly nodes: number
  /** Keep the homes and logs for inspection. */
  readonly keep: boolean
}

const usage = `Usage:
  npm run demo -- [--nodes N] [--json] [--keep]

Ships http-server 14.1.0, 14.1.1 and a version that returns errors to N nodes on
this machine (2 to 50, default 3), under load, and reports the results.

Example:
  $ npm run demo -- --json | tail -n 1
`

/** Parses the flags and exits with 2 on a usage error. */
export function readOptions(argv: readonly string[]): Options {
  try {
    return parse(argv)
  } catch (error) {
    if (!(error instanceof TypeError)) throw error
    process.stderr.write(`demo: error: ${error.message}\ndemo: hint: see npm run demo -- --help\n`)
    return process.exit(2)
  }
}

function parse(argv: readonly string[]): Options {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      json: { type: 'boolean', default: false },
      nodes: { type: 'string', default: '3' },
      keep: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false }
    }
  })
  if (values.help) {
    process.stdout.write(usage)
    process.exit(0)
  }
  const nodes = Number(values.nodes)
  if (!Number.isInteger(nodes) || nodes < 2 || nodes > 50) {
    throw new TypeError(`--nodes needs a whole number from 2 to 50, not "${values.nodes}"`)
  }
  return { json: values.json, nodes, keep: values.keep }
}
