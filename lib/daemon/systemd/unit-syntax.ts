/** Quotes values for systemd unit files. */

/** Quotes an `ExecStart` argument, escaping `%` specifiers and `$` variables. */
export function quoteArg(arg: string): string {
  return quote(arg.replaceAll('%', '%%').replaceAll('$', '$$$$'))
}

/** Quotes one path of a list, escaping `%` specifiers. */
export function quotePath(path: string): string {
  return quote(path.replaceAll('%', '%%'))
}

/** Like `quotePath`, for settings in which a colon separates the parts of a mount. */
export function quoteMount(path: string): string {
  const quoted = quotePath(path)
  return quoted.includes(':') && !quoted.startsWith('"') ? `"${quoted}"` : quoted
}

function quote(safe: string): string {
  if (/^[\w@%+=:,./$-]+$/.test(safe)) return safe
  return `"${safe.replaceAll('\\', '\\\\').replaceAll('"', '\\"')}"`
}
