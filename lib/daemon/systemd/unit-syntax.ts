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

/** The name of a mount point's unit, as `systemd-escape --path --suffix=mount` prints it. */
export function mountUnit(path: string): string {
  const name = path
    .slice(1)
    .replaceAll(/^\.|[^\w:./]/gu, escapeBytes)
    .replaceAll('/', '-')
  return `${name || '-'}.mount`
}

function escapeBytes(text: string): string {
  return Buffer.from(text).toString('hex').replaceAll(/../g, '\\x$&')
}

function quote(safe: string): string {
  if (/^[\w@%+=:,./$-]+$/.test(safe)) return safe
  return `"${safe.replaceAll('\\', '\\\\').replaceAll('"', '\\"')}"`
}
