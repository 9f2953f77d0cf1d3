import type { Persist } from '../../core/records/ota-json/types.ts'

/** What is known about an app that has no `ota.json` yet. */
export interface Guess {
  readonly start: readonly string[]
  readonly env: Readonly<Record<string, string>>
  /** The command to run before each handover. */
  readonly release?: readonly string[]
  readonly persist?: Partial<Persist>
  /** Folders of front-end files, by URL path. */
  readonly assets?: Readonly<Record<string, string>>
  readonly port: Port
  readonly data: Data
  /** The app is one file, which can be started from any folder. */
  readonly isSingleFile: boolean
  /** What the user must check or do, as sentences. */
  readonly notes: readonly string[]
}

/**
 * `proxied`: the app is given a private port, and `number` is the public one. `fixed`: the app
 * binds `number` itself.
 */
export type Port =
  | { readonly tag: 'unknown' | 'none' }
  | { readonly tag: 'fixed'; readonly number: number }
  | { readonly tag: 'proxied'; readonly number: number | null; readonly isHttp: boolean }

/** `state`: in the node's state folder. `folder`: elsewhere on the node. `remote`: in a database. */
export type Data = 'unknown' | 'none' | 'state' | 'folder' | 'remote'

export const defaultPort = 8080

export function guessOf(start: readonly string[], known: Partial<Guess> = {}): Guess {
  const port = { tag: 'unknown' } as const
  return { start, env: {}, port, data: 'unknown', isSingleFile: false, notes: [], ...known }
}

/** Joins arguments into a command for `sh -c`. Nodes fill in placeholders before the shell runs. */
export function shellCommand(argv: readonly string[]): string {
  return argv
    .map((word) =>
      /^[\w./:=@,+-]+$/.test(word.replaceAll('${PORT}', '0'))
        ? word
        : `'${word.replaceAll("'", String.raw`'\''`)}'`
    )
    .join(' ')
}
