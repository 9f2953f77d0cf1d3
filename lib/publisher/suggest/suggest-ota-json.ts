/** Suggests an `ota.json` for the files of an app. */
import { defaultClass } from '../../core/records/ota-json/editor-forms.ts'
import { basename } from 'node:path'
import type { Disk } from '../../core/base/ports.ts'
import { AppFolder } from './app-folder.ts'
import { withAssets } from './assets.ts'
import { detectApp, missingProgramNote } from './detect.ts'
import { applicableNotes, defaultPort, guessOf, type Guess } from './guess.ts'
import { completeGuess, type Ask } from './questions.ts'
import { withStopSignals } from './workers.ts'

export interface SuggestedOtaJson {
  readonly text: string
  /** False if `start` is only an example, because no program was recognised. */
  readonly isComplete: boolean
  /** The suggestion is a data release, without `start`. */
  readonly isData: boolean
  /** What the user must check or do. */
  readonly notes: readonly string[]
}

export interface SuggestOptions {
  /** The archive or file from which the folder was made. */
  readonly file?: { readonly name: string; readonly isExecutable: boolean } | null
  /** Without it, the notes say what is unknown. */
  readonly ask?: Ask | null
}

const stateClasses = {
  unknown: 'none',
  none: 'none',
  state: 'append-only',
  folder: 'external',
  remote: 'external'
} as const

export async function suggestOtaJson(
  disk: Disk,
  path: string,
  { file = null, ask = null }: SuggestOptions = {}
): Promise<SuggestedOtaJson> {
  const folder = new AppFolder(disk, path)
  const declared = (await folder.pyproject()).name ?? (await folder.packageJson()).name
  const name = appName(declared, file?.name ?? null, path)
  const found = await detectApp(folder, file?.isExecutable === false ? file.name : null)
  if (found === 'data') {
    return { text: formatOtaJson({ ota: 1, name }), isComplete: true, isData: true, notes: [] }
  }
  const completed =
    found === null
      ? guessOf(['./PROGRAM'], { notes: [await missingProgramNote(folder)] })
      : ask === null
        ? found
        : await completeGuess(found, ask)
  const guess = withStopSignals(await withAssets(folder, completed))
  const text = formatOtaJson(shortForm(name, guess) ?? fullForm(name, guess))
  const notes = [...notesOf(guess), ...(await folder.pyprojectWarnings())]
  return { text, isComplete: found !== null, isData: false, notes }
}

export function appName(declared: string | null, fileName: string | null, path: string): string {
  // The name must outlast the version and the platform of this build.
  const stem = fileName?.replace(/(?:[-_](?:v?\d|linux).*|(?:\.tar)?\.\w+)$/i, '')
  const name = (declared ?? stem ?? basename(path))
    .toLowerCase()
    .replace(/^@.*\//, '')
    .replaceAll(/[^a-z0-9.-]+/g, '-')
    .replace(/^[.-]+/, '')
    .slice(0, 32)
  return name || 'app'
}

/** Null unless the app answers a plain request for a path. Has only what differs from the defaults. */
function shortForm(name: string, guess: Guess): object | null {
  const { health, persist, data } = guess
  if (!isWebApp(guess) || health === undefined || health.headers !== undefined) return null
  const listen = addressOf(guess)
  const isImplied = hasFiles(guess) === (persist !== undefined || data === 'state')
  const handover = { ...(!isImplied && defaultClass(hasFiles(guess))), ...sharedField(guess) }
  return {
    name,
    ...commandFields(guess),
    ...(listen !== `127.0.0.1:${defaultPort}` && { listen }),
    health: health.path,
    ...(Object.keys(handover).length > 0 && { handover }),
    ...folderFields(guess),
    ...(data === 'state' && { state: { class: stateClasses[data] } })
  }
}

function fullForm(name: string, guess: Guess): object {
  const { port, data } = guess
  const address = addressOf(guess)
  return {
    ota: 1,
    name,
    ...commandFields(guess),
    ...(address !== null && { listen: [{ name: 'http', default: address }] }),
    ...(isWebApp(guess) && { health: { probe: probeOf(guess) } }),
    ...(port.tag === 'proxied' && {
      handover: {
        ...defaultClass(hasFiles(guess)),
        ...sharedField(guess),
        proxy: port.isHttp ? 'hold' : 'bytes'
      }
    }),
    ...folderFields(guess),
    state: { class: stateClasses[data] }
  }
}

function commandFields({
  start,
  startEnv = {},
  isWorker,
  signal,
  processes,
  release,
  env
}: Guess): object {
  const variables = Object.entries(startEnv).map((entry) => entry.join('='))
  return {
    start: variables.length > 0 ? ['env', ...variables, ...start] : start,
    ...(isWorker && { stop: { ...(signal && { signal }), target: 'process' } }),
    ...(processes && { processes }),
    ...(release && { release: { run: release } }),
    ...(Object.keys(env).length > 0 && { env })
  }
}

function sharedField({ sharedFolders }: Guess): object {
  return sharedFolders ? { sharedFolders } : {}
}

function folderFields({ assets, persist, writable }: Guess): object {
  return { ...(assets && { assets }), ...(persist && { persist }), ...(writable && { writable }) }
}

function addressOf({ port }: Guess): string | null {
  return 'number' in port ? `127.0.0.1:${port.number ?? defaultPort}` : null
}

/** Two versions must not write to one folder at the same time. */
function hasFiles({ data }: Guess): boolean {
  return data === 'state' || data === 'folder'
}

function isWebApp({ port }: Guess): boolean {
  return port.tag === 'proxied' && port.isHttp
}

function probeOf({ health }: Guess): object {
  return health === undefined
    ? { tcp: 'http' }
    : { http: `http:${health.path}`, headers: health.headers }
}

function notesOf(guess: Guess): readonly string[] {
  const { port, data, notes } = guess
  const address = addressOf(guess)
  const general = applicableNotes({
    'Only the node itself can reach this port. Require a password before you change that to 0.0.0.0, or choose the proxy "hold" if the app speaks plain HTTP.':
      port.tag === 'proxied' && !port.isHttp,
    [`Only the node itself can reach ${address}, so put a web server for HTTPS in front. For a load balancer or direct access, set the address in "listen" to ${address?.replace('127.0.0.1', '0.0.0.0')}.`]:
      isWebApp(guess),
    'The health check only connects to the port. If a path answers with 200, use the probe { "http": "http:/PATH" }.':
      isWebApp(guess) && guess.health === undefined,
    'The proxy "hold" is for plain HTTP. For any other protocol, choose "bytes".':
      port.tag === 'proxied' &&
      port.isHttp &&
      port.isAssumed === true &&
      guess.health === undefined,
    'Which port does it listen on? Add "listen", or nodes only check that it stays up.':
      port.tag === 'unknown',
    'Does it have a data folder? The release folder is read-only: list it under "persist".':
      data === 'unknown'
  })
  return [...notes, ...general]
}

/** Strict JSON with one field per line, and one line for each process and for each of several variables. */
export function formatOtaJson(fields: object): string {
  const lines = Object.entries(fields).map(([key, value]: [string, unknown]) => {
    const entries: readonly [string, unknown][] = Object.entries(Object(value))
    const isLong = key === 'processes' || (key === 'env' && entries.length > 1)
    const inner = entries.map(([name, item]) => `    ${JSON.stringify(name)}: ${inOneLine(item)}`)
    return `  "${key}": ${isLong ? `{\n${inner.join(',\n')}\n  }` : inOneLine(value)}`
  })
  return `{\n${lines.join(',\n')}\n}\n`
}

function inOneLine(value: unknown): string {
  return JSON.stringify(value, null, 1)
    .replaceAll(/(?<=\[)\n *|\n *(?=\])/g, '')
    .replaceAll(/\n */g, ' ')
}
