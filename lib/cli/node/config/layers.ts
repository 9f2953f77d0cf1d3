import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Bytes } from '../../../base/bytes.ts'
import { OtaError } from '../../../base/errors.ts'
import { readToml } from '../../frame/toml.ts'
import type { Fault } from './read.ts'

/** A partial configuration as nested plain values. */
export type Layer = Readonly<Record<string, unknown>>

/** What one place says. */
export interface Source {
  readonly layer: Layer
  readonly origin: string
  /** As written, to find the line of a key; "" where there are no lines. */
  readonly text: string
}

/**
 * The file and its drop-ins in number order, and those that are no TOML as faults;
 * `CONFIG_INVALID` when one cannot be read at all.
 */
export async function readFiles(
  file: string,
  named: boolean
): Promise<{ readonly sources: readonly Source[]; readonly broken: readonly Fault[] }> {
  const sources: Source[] = []
  const broken: Fault[] = []
  const take = (path: string, bytes: Bytes): void => {
    const found = parseFile(bytes, path)
    if ('key' in found) broken.push(found)
    else sources.push(found)
  }
  const main = await readBytes(file)
  if (main === null && named) throw new OtaError('CONFIG_INVALID', `there is no file ${file}`)
  if (main !== null) take(file, main)
  for (const name of await listDropIns(`${file}.d`)) {
    const path = join(`${file}.d`, name)
    const bytes = await readBytes(path)
    if (bytes !== null) take(path, bytes)
  }
  return { sources, broken }
}

const dropInName = /^\d\d-.*\.toml$/
const hiddenOrBackup = /^[.#]|~$|\.(?:bak|old|orig|disabled|dpkg-\w+|rpm\w+)$/

/** One warning for each file in `FILE.d` that is not read because of its name. */
export async function dropInWarnings(file: string): Promise<readonly string[]> {
  const names = await missingAs<string[]>([], () => readdir(`${file}.d`))
  return names
    .filter((name) => !dropInName.test(name) && !hiddenOrBackup.test(name))
    .toSorted()
    .map((name) => `${join(`${file}.d`, name)} is ignored: drop-ins must be named NN-NAME.toml`)
}

async function listDropIns(folder: string): Promise<string[]> {
  const names = await missingAs([], () => readdir(folder))
  return names.filter((name) => dropInName.test(name)).toSorted()
}

async function readBytes(path: string): Promise<Bytes | null> {
  return await missingAs(null, () => readFile(path))
}

async function missingAs<T>(value: T, read: () => Promise<T>): Promise<T> {
  try {
    return await read()
  } catch (error) {
    // Node's file errors carry their errno name.
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') return value
    const isDenied = code === 'EACCES' || code === 'EPERM'
    const why = isDenied ? 'this user has no right to' : (code ?? 'fault')
    const hint = isDenied ? { hint: 'run it as the user that the home belongs to' } : {}
    throw new OtaError('CONFIG_INVALID', `the configuration cannot be read: ${why}`, {
      cause: error,
      ...hint
    })
  }
}

function parseFile(bytes: Bytes, origin: string): Source | Fault {
  const found = readToml(bytes)
  if ('values' in found) return { layer: found.values, origin, text: found.text }
  const { line, reason, hint } = found
  return { key: '', origin, line, text: `${reason}; ${hint}` }
}

/**
 * `OTA_NODE_LEVEL=stage`, `OTA_NODE_SWARM_PORT=49737`; lists are separated by commas, and an empty
 * text is an empty one.
 */
export function readEnv(env: Readonly<Record<string, string | undefined>>): Layer {
  const layer: Record<string, unknown> = {}
  for (const [section, key, parse] of ENV_KEYS) {
    const name = ['OTA_NODE', ...(section === null ? [] : [section]), key].join('_').toUpperCase()
    const text = env[name]
    if (text === undefined) continue
    if (section === null) layer[key] = parse(text)
    else layer[section] = { ...(layer[section] as Layer | undefined), [key]: parse(text) }
  }
  return layer
}

type Parse = (text: string) => unknown

const asText: Parse = (value) => value
const asNumber: Parse = (value) => (/^\d+$/.test(value) ? Number(value) : value)
const asList: Parse = (value) =>
  value.trim() === '' ? [] : value.split(',').map((one) => one.trim())
const asFlag: Parse = (value) => (value === 'true' || value === 'false' ? value === 'true' : value)
const asWords: Parse = (value) => (['public', 'none'].includes(value) ? value : asList(value))

/** The keys that an environment variable may set, and how its text is read. */
const ENV_KEYS: readonly (readonly [section: string | null, key: string, parse: Parse])[] = [
  [null, 'network', asText],
  [null, 'invite', asText],
  [null, 'slot', asNumber],
  [null, 'level', asText],
  [null, 'channel', asText],
  ['app', 'user', asText],
  ['app', 'envFile', asText],
  ['app', 'listen', asList],
  ['app', 'addresses', asList],
  ['app', 'healthInterval', asText],
  ['app', 'handover', asText],
  ['app', 'startTimeout', asText],
  ['app', 'drain', asText],
  ['app', 'linger', asText],
  ['policy', 'tier', asNumber],
  ['policy', 'attest', asNumber],
  ['policy', 'build', asFlag],
  ['policy', 'urgent', asText],
  ['policy', 'consent', asText],
  ['policy', 'jitter', asText],
  ['policy', 'shadow', asText],
  ['policy', 'phoneHome', asText],
  ['policy', 'shamRestart', asText],
  ['policy', 'strike', asList],
  ['policy', 'migrations', asText],
  ['swarm', 'host', asText],
  ['swarm', 'port', asNumber],
  ['swarm', 'dataPort', asNumber],
  ['swarm', 'peers', asList],
  ['swarm', 'bootstrap', asWords],
  ['swarm', 'rendezvous', asFlag],
  ['swarm', 'seed', asText],
  ['mirrors', 'urls', asList],
  ['mirrors', 'homes', asList],
  ['limits', 'upload', asNumber],
  ['limits', 'seeds', asNumber],
  ['limits', 'memory', asNumber],
  ['limits', 'pids', asNumber],
  ['limits', 'nofile', asNumber],
  ['limits', 'disk', asNumber],
  ['hooks', 'dialect', asText],
  ['hooks', 'timeout', asText]
]

/** Lays `layer` over `into`, noting who set each key. */
export function merge(
  into: Record<string, unknown>,
  layer: Layer,
  note: { origin: string; origins: Map<string, string>; path: string }
): void {
  for (const [key, value] of Object.entries(layer)) {
    if (value === undefined) continue
    const path = note.path === '' ? key : `${note.path}.${key}`
    if (isTable(value)) {
      const below = isTable(into[key]) ? { ...into[key] } : {}
      merge(below, value, { ...note, path })
      into[key] = below
    } else {
      into[key] = value
      note.origins.set(path, note.origin)
    }
  }
}

/** A table of its own, no list and no value. */
export function isTable(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
