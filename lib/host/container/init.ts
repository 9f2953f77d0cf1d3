/**
 * Chooses a container's first process. Linux discards the signals that process 1 does not handle,
 * and makes it the parent of every orphan, which few programs expect.
 */
import { basename } from 'node:path'

/** Waits for the command, and meanwhile for any orphan. `exit` keeps the shell from using `exec`. */
const shellInit = ['/bin/sh', '-c', '"$@"; exit', 'init']
const exportPid = ['/bin/sh', '-c', 'LISTEN_PID=$$; export LISTEN_PID; exec "$@"', 'init']

const initPrograms = /^(?:(?:dumb-|my_)?init|tini(?:-static)?|catatonit|systemd|s6-svscan)$/
/** s6-overlay refuses to run as any other process, even behind an entrypoint script. */
const s6Overlay = '/package/admin/s6-overlay'

interface Command {
  readonly argv: readonly string[]
  readonly env: Readonly<Record<string, string>>
}

/** Puts the image's own shell in front of a command, unless that would change how it runs. */
export function withInit(
  { argv, env }: Command,
  imageHas: (path: string) => boolean
): Command & { readonly hasShell: boolean } {
  const hasSockets = 'LISTEN_FDS' in env
  // Some shells drop other variables, such as `discovery.type`.
  const areNamesPlain = Object.keys(env).every((name) => /^[A-Za-z_]\w*$/.test(name))
  const hasInit = initPrograms.test(basename(argv[0] ?? '')) || imageHas(s6Overlay)
  if (hasInit || !areNamesPlain || !imageHas('/bin/sh')) {
    return { argv, env: { ...env, ...(hasSockets && { LISTEN_PID: '1' }) }, hasShell: false }
  }
  return { argv: [...shellInit, ...(hasSockets ? exportPid : []), ...argv], env, hasShell: true }
}
