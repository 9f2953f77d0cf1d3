/**
 * Takes an app's variables past wrappers that still have privileges. The C library loads files that
 * variables name, so the wrappers get only an encoded copy. Arguments would be visible to all users.
 */
import { systemPath } from '../jail/system-mounts.ts'

export type Environment = Readonly<Record<string, string>>

export interface Command {
  readonly argv: readonly string[]
  readonly env: Environment
}

/** Linux limits a variable to 128 KiB. */
const parts = /.{1,100000}/g

/** Runs `wrappers` with a fixed `PATH`, and then the command with its own variables and `PWD`. */
export function behindWrappers(wrappers: readonly string[], { argv, env }: Command): Command {
  const lines = Object.entries(env).map(([name, value]) => `${name}=${value}`)
  // `env` sets them, because a shell refuses some names and interprets others.
  const script = [
    ...lines.map((line, index) => `export V${index}='${line.replaceAll("'", "'\\''")}'`),
    `exec env -i -S '-- PWD=\${PWD} ${lines.map((_, index) => `\${V${index}}`).join(' ')}' "$@"`
  ].join('\n')
  const encoded = Buffer.from(script).toString('base64').match(parts) ?? []
  const carriers = encoded.map((part, index) => [`OTA_ENV_${index}`, part] as const)
  const names = carriers.map(([name]) => name)
  const decode = `script=$(printf %s "$${names.join('$')}" | base64 -d)`
  const apply = `${decode} && unset ${names.join(' ')} && export PWD && eval "$script"`
  return {
    argv: [...wrappers, '/bin/sh', '-c', apply, 'sh', ...argv],
    env: { PATH: systemPath, ...Object.fromEntries(carriers) }
  }
}
