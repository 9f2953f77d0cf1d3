/** Finds the system error that ended a program in its output. */
import { stripVTControlCharacters } from 'node:util'

export type ErrorHint =
  | { readonly kind: 'program' | 'library'; readonly name: string }
  /** `path` is null if the message names no absolute path. */
  | { readonly kind: 'missing' | 'denied' | 'full'; readonly path: string | null }
  /** An empty `host` means any; `port` is null if the message names none. */
  | {
      readonly kind: 'port' | 'low-port' | 'address'
      readonly host: string
      readonly port: number | null
    }

const programPatterns = [
  /: (?:line )?\d+: (?:exec: )?([^\s:]+): (?:command )?not found$/,
  /\benv: ['‘]?([^\s:'’]+)['’]?: No such file/,
  /\bspawn(?:Sync)? (\S+) ENOENT\b/,
  /\bfailed to execute (\S+): No such file/,
  /: (\S+): bad interpreter: No such file/
]
const libraryPattern = /(?:^|\s)([^\s:/]+): cannot open shared object file/
const listenPatterns = [
  ['port', /EADDRINUSE|address already in use/i],
  ['low-port', /\b(?:listen EACCES|bind\b[^/]*permission denied)/i],
  ['address', /EADDRNOTAVAIL|cannot assign requested address/i]
] as const
const pathPatterns = [
  ['full', /ENOSPC(?!.*file watchers)|no space left on device|database or disk is full/i],
  ['denied', /EACCES|EROFS|permission denied|read-only file system|failed to map segment/i],
  ['missing', /ENOENT|no such file or directory|directory nonexistent/i]
] as const

/** Stack frames, error properties and what runtimes print after an error. */
const detailPattern = /^(?:\s|[}\]]|$|Node\.js v\d|Emitted 'error' event|npm (?:error|ERR!))/
/** A property that repeats the error's code without its path or address. */
const codePattern = /^\s+"?(?:code|errno)"?: /
const errorPattern = /(?:Error|Exception)\b|\bpanic\b/

/**
 * The system error at the end of `output`, followed by at most `slack` other messages. An earlier
 * one was survived, so it does not explain the failure.
 */
export function findErrorHint(output: string, slack: number): ErrorHint | null {
  let others = 0
  for (const line of stripVTControlCharacters(output).split(/\r?\n/).toReversed()) {
    const hint = codePattern.test(line) ? null : parseLine(line)
    if (hint !== null) return hint
    if (detailPattern.test(line)) continue
    if (errorPattern.test(line) || ++others > slack) break
  }
  return null
}

function parseLine(line: string): ErrorHint | null {
  for (const pattern of programPatterns) {
    const name = pattern.exec(line)?.[1]
    if (name !== undefined) return { kind: 'program', name }
  }
  const library = libraryPattern.exec(line)?.[1]
  if (library !== undefined) return { kind: 'library', name: library }
  const [listen] = listenPatterns.find(([, pattern]) => pattern.test(line)) ?? []
  if (listen !== undefined) return { kind: listen, ...addressIn(line) }
  const [kind] = pathPatterns.find(([, pattern]) => pattern.test(line)) ?? []
  return kind === undefined ? null : { kind, path: pathIn(line) }
}

function addressIn(line: string): { readonly host: string; readonly port: number | null } {
  const pattern = /(?:^|[\s('"])(\d+(?:\.\d+){3}|\[[\da-f:]+\]|::1?|localhost|)(?::|', )(\d{1,5})\b/
  const [, host = '', port] = pattern.exec(line) ?? []
  return { host, port: port === undefined ? null : Number(port) }
}

/** A path directly before the error text, as shells and Go print it, that of a socket, or else a quoted one. */
function pathIn(line: string): string | null {
  const bare = /(?:^|\s)(\/[^\s:'"]+):? \(?(?:no s|permission|read-only|directory non)/i.exec(line)
  const socket = /\bconnect E[A-Z]+ (\/\S+)/.exec(line)
  return (
    (bare ?? socket)?.[1] ?? /'(\/[^']*)'/.exec(line)?.[1] ?? /"(\/[^"]*)"/.exec(line)?.[1] ?? null
  )
}
