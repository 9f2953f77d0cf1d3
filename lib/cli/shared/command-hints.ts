/** Builds the command lines shown in hints, so that they can be pasted into a shell. */

/** Flags that select the home. */
const homeFlagNames = ['--home', '--config'] as const

/**
 * Returns the home flags in `argv` as shell text, such as ` --home /srv/demo`, or "". Use it only
 * in hints for the local operator: other machines have other paths.
 */
export function formatHomeFlags(argv: readonly string[]): string {
  const end = argv.indexOf('--')
  const args = end < 0 ? argv : argv.slice(0, end)
  return homeFlagNames
    .map((flag) => {
      const index = args.indexOf(flag)
      const joined = args.find((arg) => arg.startsWith(`${flag}=`))?.slice(flag.length + 1)
      const value = index < 0 ? joined : args[index + 1]
      return value === undefined ? '' : ` ${flag} ${shellQuote(value)}`
    })
    .join('')
}

/**
 * Inserts `homeFlags` after each command of `program` in `text`, replacing a `--home DIR`
 * placeholder. Commands that already name an absolute home are left unchanged.
 */
export function insertHomeFlags(
  text: string,
  { program, names, homeFlags }: { program: string; names: readonly string[]; homeFlags: string }
): string {
  const longest = names.toSorted((a, b) => b.length - a.length).join('|')
  const pattern = `\\b(${program} (?:${longest}))(?![\\w-])`
  const command = new RegExp(`${pattern}(?! --home /)( --home DIR)?`, 'g')
  return text.replace(command, (_, invocation: string) => `${invocation}${homeFlags}`)
}

/** Removes the given flags and their values from `args`. */
export function withoutFlags(args: readonly string[], flags: readonly string[]): readonly string[] {
  const remaining: string[] = []
  for (let index = 0; index < args.length; index++) {
    const arg = args[index] ?? ''
    const flag = flags.find((name) => arg === name || arg.startsWith(`${name}=`))
    if (flag === undefined) remaining.push(arg)
    else if (arg === flag) index++
  }
  return remaining
}

/** Joins arguments into a shell command line. */
export function shellJoin(args: readonly string[], platform = process.platform): string {
  return args.map((arg) => shellQuote(arg, platform)).join(' ')
}

function shellQuote(arg: string, platform = process.platform): string {
  // Only double quotes work in both cmd and PowerShell.
  if (platform === 'win32')
    return /^[\w./\\:+-]+$/.test(arg) ? arg : `"${arg.replaceAll('"', '""')}"`
  return /^[\w./:@%+=,-]+$/.test(arg) ? arg : `'${arg.replaceAll("'", "'\\''")}'`
}
