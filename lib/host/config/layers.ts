/** Reads and merges the configuration layers: main file, drop-ins and environment. */
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { Bytes } from '../../core/base/bytes.ts'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import { needsUpswell, VERSION } from '../../core/base/package-version.ts'
import { isAtLeast } from '../../core/base/parse.ts'
import { readToml } from './toml.ts'
import { readBounded } from '../system/read-bounded.ts'
import { userFileBytesMax } from '../../core/base/limits.ts'

/** A configuration error and its location. */
export interface ConfigError {
  /** A dotted key such as `swarm.port`, or "" if the error concerns the whole file. */
  readonly key: string
  /** Path of a file, `environment` or `flag`. */
  readonly origin: string
  readonly line: number | null
  readonly text: string
}

/** A partial configuration as nested plain values. */
export type ConfigLayer = Readonly<Record<string, unknown>>

/** A layer and its origin. */
export interface ConfigSource {
  readonly layer: ConfigLayer
  readonly origin: string
  /** The source text, for finding line numbers. Empty for flags and the environment. */
  readonly text: string
}

/**
 * Reads the file and its drop-ins in numeric order. Syntax errors are returned in `broken`. Throws
 * `CONFIG_INVALID` if a file is unreadable.
 */
export async function readConfigFiles(
  file: string,
  required: boolean
): Promise<{ readonly sources: readonly ConfigSource[]; readonly broken: readonly ConfigError[] }> {
  const sources: ConfigSource[] = []
  const broken: ConfigError[] = []
  const addFile = async (path: string): Promise<boolean> => {
    const bytes = await defaultIfMissing(null, () => readBounded(path, userFileBytesMax))
    if (bytes === null) return false
    const parsed = parseFile(bytes, path)
    if ('key' in parsed) broken.push(parsed)
    else sources.push(parsed)
    return true
  }
  const exists = await addFile(file)
  if (!exists && required) throw new OtaError('CONFIG_INVALID', `there is no file ${file}`)
  for (const name of await listDropIns(file)) {
    if (isRead(name)) await addFile(join(`${file}.d`, name))
  }
  return { sources, broken }
}

const dropInName = /^\d\d-.*\.toml$/
const hiddenOrBackup = /^[.#]|~$|\.(?:bak|old|orig|disabled|dpkg-\w+|rpm\w+)$/

/** `0.32` for `since-0.32.toml`, which earlier versions skip. Null for any other name. */
function dropInVersion(name: string): string | null {
  return /^since-(\d+\.\d+)\.toml$/.exec(name)?.[1] ?? null
}

function isRead(name: string): boolean {
  const since = dropInVersion(name)
  return since === null ? dropInName.test(name) : isAtLeast(VERSION, since)
}

/** One warning for each file in `FILE.d` that is not read because of its name. */
export async function dropInWarnings(file: string): Promise<readonly string[]> {
  return (await listDropIns(file))
    .filter((name) => !isRead(name) && !hiddenOrBackup.test(name))
    .map((name) => {
      const since = dropInVersion(name)
      const reason =
        since === null ? 'drop-ins must be named NN-NAME.toml' : needsUpswell('it', since)
      return `${join(`${file}.d`, name)} is ignored: ${reason}`
    })
}

async function listDropIns(file: string): Promise<string[]> {
  return (await defaultIfMissing<string[]>([], () => readdir(`${file}.d`))).toSorted()
}

async function defaultIfMissing<T>(value: T, read: () => Promise<T>): Promise<T> {
  try {
    return await read()
  } catch (error) {
    if (isOtaError(error)) throw new OtaError('CONFIG_INVALID', error.message, { cause: error })
    // Node's file errors carry their errno name.
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') return value
    const isDenied = code === 'EACCES' || code === 'EPERM'
    const reason = isDenied
      ? 'permission denied'
      : code === 'EISDIR'
        ? 'it is a folder (EISDIR)'
        : (code ?? 'fault')
    const hint = isDenied ? { hint: 'run the command as the owner of the home' } : {}
    throw new OtaError('CONFIG_INVALID', `the configuration cannot be read: ${reason}`, {
      cause: error,
      ...hint
    })
  }
}

function parseFile(bytes: Bytes, origin: string): ConfigSource | ConfigError {
  const parsed = readToml(bytes)
  if ('values' in parsed) return { layer: parsed.values, origin, text: parsed.text }
  const { line, reason, hint } = parsed
  return { key: '', origin, line, text: `${reason}; ${hint}` }
}

/**
 * Reads variables such as `OTA_NODE_LEVEL=stage` and `OTA_NODE_SWARM_PORT=49737`. Lists are
 * comma-separated; an empty string is an empty list.
 */
export function readEnv(env: Readonly<Record<string, string | undefined>>): ConfigLayer {
  const layer: Record<string, unknown> = {}
  for (const [section, key, parse] of ENV_KEYS) {
    const name = ['OTA_NODE', ...(section === null ? [] : [section]), key].join('_').toUpperCase()
    const text = env[name]
    if (text === undefined) continue
    if (section === null) layer[key] = parse(text)
    else layer[section] = { ...(layer[section] as ConfigLayer | undefined), [key]: parse(text) }
  }
  return layer
}

type Parse = (text: string) => unknown

const asText: Parse = (value) => value
const asNumber: Parse = (value) => (/^\d+$/.test(value) ? Number(value) : value)
const asList: Parse = (value) =>
  value.trim() === '' ? [] : value.split(',').map((item) => item.trim())
const asBoolean: Parse = (value) =>
  value === 'true' || value === 'false' ? value === 'true' : value
const asBootstrap: Parse = (value) => (['public', 'none'].includes(value) ? value : asList(value))

/** The keys that environment variables can set, each with its parser. */
const ENV_KEYS: readonly (readonly [section: string | null, key: string, parse: Parse])[] = [
  [null, 'name', asText],
  [null, 'network', asText],
  [null, 'invite', asText],
  [null, 'slot', asNumber],
  [null, 'level', asText],
  [null, 'channel', asText],
  ['app', 'user', asText],
  ['app', 'umask', asText],
  ['app', 'envFile', asText],
  ['app', 'listen', asList],
  ['app', 'processes', asList],
  ['app', 'addresses', asList],
  ['app', 'capabilities', (value) => value.match(/[^,\s]+/g) ?? []],
  ['app', 'allowContainer', asList],
  ['app', 'hostPorts', (value) => value.match(/[^,\s]+/g)?.map(asNumber) ?? []],
  ['app', 'healthInterval', asText],
  ['app', 'handover', asText],
  ['app', 'startTimeout', asText],
  ['app', 'stopTimeout', asText],
  ['app', 'drain', asText],
  ['app', 'linger', asText],
  ['policy', 'tier', asNumber],
  ['policy', 'attest', asNumber],
  ['policy', 'build', asBoolean],
  ['policy', 'urgent', asText],
  ['policy', 'consent', asText],
  ['policy', 'approve', asText],
  ['policy', 'minAge', asText],
  ['policy', 'jitter', asText],
  ['policy', 'shadow', asText],
  ['policy', 'phoneHome', asText],
  ['policy', 'shamRestart', asText],
  ['policy', 'status', asText],
  ['policy', 'shareFailures', asText],
  ['policy', 'peerTests', asText],
  ['policy', 'strike', asList],
  ['policy', 'migrations', asText],
  ['swarm', 'host', asText],
  ['swarm', 'port', asNumber],
  ['swarm', 'dataPort', asNumber],
  ['swarm', 'tcp', asNumber],
  ['swarm', 'peers', asList],
  ['swarm', 'proxy', asText],
  ['swarm', 'noProxy', asText],
  ['swarm', 'bootstrap', asBootstrap],
  ['swarm', 'rendezvous', asBoolean],
  ['swarm', 'relay', asBoolean],
  ['swarm', 'relayThrough', asList],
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

/** Deep-merges `layer` into `target` and records the origin of each key. */
export function mergeLayer(
  target: Record<string, unknown>,
  layer: ConfigLayer,
  tracking: { origin: string; origins: Map<string, string>; path: string }
): void {
  for (const [key, value] of Object.entries(layer)) {
    if (value === undefined) continue
    const path = tracking.path === '' ? key : `${tracking.path}.${key}`
    if (isTable(value)) {
      const nested = isTable(target[key]) ? { ...target[key] } : {}
      mergeLayer(nested, value, { ...tracking, path })
      target[key] = nested
    } else {
      target[key] = value
      tracking.origins.set(path, tracking.origin)
    }
  }
}

export function isTable(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
