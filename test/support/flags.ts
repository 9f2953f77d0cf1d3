import { basename, dirname } from 'node:path'
import { parseArgs, type ParseArgsConfig } from 'node:util'

/** For a run beside other tests, in which a suite's limits on time mean nothing. */
export const untimedFlag = { untimed: { type: 'boolean', default: false } } as const

interface NamesFlag {
  readonly type: 'string'
  readonly default: string
  readonly choices: readonly string[]
}

/** A list of scenarios. `--help` prints the choices, and each must be in a scheduled run. */
export function namesFlag(choices: readonly string[], byDefault = choices): NamesFlag {
  return { type: 'string', default: byDefault.join(), choices }
}

/** Parses a script's flags. Exits with 0 after `--help` and with 2 on an unknown flag. */
export function readFlags<const T extends ParseArgsConfig>(
  config: T
): ReturnType<typeof parseArgs<T>> {
  const args = config.args ?? process.argv.slice(2)
  if (args.includes('--help') || args.includes('-h')) {
    process.stdout.write(`${[usageOf(config), ...choicesOf(config)].join('\n')}\n`)
    process.exit(0)
  }
  try {
    return parseArgs(config)
  } catch (error) {
    if (!(error instanceof TypeError)) throw error
    process.stderr.write(`error: ${error.message}\nhint: ${usageOf(config)}\n`)
    return process.exit(2)
  }
}

function choicesOf({ options = {} }: ParseArgsConfig): string[] {
  return Object.entries(options).flatMap(([name, option]) =>
    'choices' in option ? `--${name} takes: ${String(option.choices)}` : []
  )
}

function usageOf({ options = {}, allowPositionals = false }: ParseArgsConfig): string {
  const flags = Object.entries(options).map(([name, { type, default: fallback }]) => {
    const value =
      type === 'boolean'
        ? ''
        : ` ${typeof fallback === 'string' && fallback !== '' ? fallback : 'X'}`
    return `[--${name}${value}]`
  })
  const [, script = ''] = process.argv
  const program = `node ${basename(dirname(script))}/${basename(script)}`
  return ['usage:', program, ...flags, ...(allowPositionals ? ['[WORD ...]'] : [])].join(' ')
}
