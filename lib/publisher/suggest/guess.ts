import { shellQuote } from '../../core/base/shell.ts'
import type { Persist } from '../../core/records/ota-json/types.ts'
import type { StopSignal } from '../pack/queue-signals.ts'

/** What is known about an app that has no `ota.json` yet. */
export interface Guess {
  readonly start: readonly string[]
  readonly env: Readonly<Record<string, string>>
  /** Variables of `start` alone, which win over `env`. */
  readonly startEnv?: Readonly<Record<string, string>>
  /** `start` takes jobs, which its children may be doing. */
  readonly isWorker?: true
  /** Of `start`, if it is not the default. */
  readonly signal?: StopSignal
  /** The command to run before each handover. */
  readonly release?: readonly string[]
  /** Those beside `start`, by name. */
  readonly processes?: Readonly<Record<string, ProcessGuess>>
  readonly persist?: Partial<Persist>
  /** The persistent folders in which the framework gives each file a name of its own. */
  readonly sharedFolders?: readonly string[]
  readonly writable?: readonly string[]
  /** Folders of front-end files, by URL path. */
  readonly assets?: Readonly<Record<string, string>>
  readonly port: Port
  /** A request that the app answers with 200. */
  readonly health?: { readonly path: string; readonly headers?: Readonly<Record<string, string>> }
  readonly data: Data
  /** The app is one file, which can be started from any folder. */
  readonly isSingleFile: boolean
  /** The commands are those of a Procfile. */
  readonly isFromProcfile?: true
  /** What the user must check or do, as sentences. */
  readonly notes: readonly string[]
}

export interface ProcessGuess {
  readonly start: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  readonly stop?: { readonly signal: StopSignal }
  readonly servers?: 'one'
  readonly schedule?: string
}

/**
 * `proxied`: the app is given a private port, and `number` is the public one. `fixed`: the app
 * binds `number` itself. `isAssumed`: nothing but the port suggests HTTP.
 */
export type Port =
  | { readonly tag: 'unknown' | 'none' }
  | { readonly tag: 'fixed'; readonly number: number }
  | {
      readonly tag: 'proxied'
      readonly number: number | null
      readonly isHttp: boolean
      readonly isAssumed?: boolean
    }

/** `state`: in the node's state folder. `folder`: elsewhere on the node. `remote`: in a database. */
export type Data = 'unknown' | 'none' | 'state' | 'folder' | 'remote'

export const defaultPort = 8080
export const webPort: Port = { tag: 'proxied', number: null, isHttp: true }

/** Mail, DNS, TLS, SSH, databases, caches, message brokers and gRPC. */
const otherProtocolPorts = new Set([
  22, 25, 53, 443, 465, 587, 993, 1883, 2222, 3306, 4222, 5432, 5672, 6379, 8443, 8883, 9092,
  11_211, 27_017, 50_051
])

/** A program that lets its port be set is taken for a web server, unless that port says otherwise. */
export function isLikelyHttp(port: number | null): boolean {
  return !otherProtocolPorts.has(port ?? defaultPort)
}

export function guessOf(start: readonly string[], known: Partial<Guess> = {}): Guess {
  const port = { tag: 'unknown' } as const
  return { start, env: {}, port, data: 'unknown', isSingleFile: false, notes: [], ...known }
}

/** Changes the commands of every process, and the release command. */
export async function mapCommands(
  guess: Guess,
  map: (argv: readonly string[]) => readonly string[] | Promise<readonly string[]>
): Promise<Guess> {
  const entries = Object.entries(guess.processes ?? {}).map(
    async ([name, one]) => [name, { ...one, start: await map(one.start) }] as const
  )
  return {
    ...guess,
    start: await map(guess.start),
    ...(guess.release && { release: await map(guess.release) }),
    ...(guess.processes && { processes: Object.fromEntries(await Promise.all(entries)) })
  }
}

/** Takes each note with its condition. */
export function applicableNotes(notes: Readonly<Record<string, boolean>>): readonly string[] {
  return Object.entries(notes).flatMap(([note, applies]) => (applies ? [note] : []))
}

/** Joins arguments into a command for `sh -c`. Nodes fill in placeholders before the shell runs. */
export function shellCommand(argv: readonly string[]): string {
  return argv
    .map((word) =>
      /^[\w./:=@,+-]+$/.test(word.replaceAll('${PORT}', '0')) ? word : shellQuote(word, 'linux')
    )
    .join(' ')
}
