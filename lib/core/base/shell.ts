/** Writes the commands in hints so that they can be pasted into a shell. */

/** Standard input is the only descriptor that `npx` and `npm run` pass on. */
export const passphraseExample = '--passphrase-fd 0 <FILE'

// oxlint-disable-next-line no-restricted-globals -- It only selects a syntax, and Bare has no `process`.
const ownPlatform = (globalThis as { process?: { platform: string } }).process?.platform

/** Quotes a path or a name for a shell, if it needs that. */
export function shellQuote(arg: string, platform = ownPlatform): string {
  // Only double quotes work in both cmd and PowerShell.
  if (platform === 'win32')
    return /^[\w./\\:+-]+$/.test(arg) ? arg : `"${arg.replaceAll('"', '""')}"`
  return /^[\w./:@%+=,-]+$/.test(arg) ? arg : `'${arg.replaceAll("'", "'\\''")}'`
}

/** Joins arguments into a shell command line. */
export function shellJoin(args: readonly string[], platform?: string): string {
  return args.map((arg) => shellQuote(arg, platform)).join(' ')
}
