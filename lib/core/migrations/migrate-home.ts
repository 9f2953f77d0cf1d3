/**
 * Brings a node's home to today's format. Each step replaces one file atomically and can be repeated,
 * and the format number is written last, so a kill at any point loses nothing. No step removes what
 * 0.33.0 reads, since a failed self-update goes back to it.
 */
import { fromText, toText, type Bytes } from '../base/bytes.ts'
import { orNull } from '../base/errors.ts'
import { isAtLeast } from '../base/parse.ts'
import type { Disk } from '../base/ports.ts'
import { tryDecodePointer, type Pointer } from '../records/current-pointer.ts'
import * as json from '../records/json-format.ts'
import { migrateAnalysis, migrateFailures } from './stored-json.ts'

export interface OverlayDisk extends Disk {
  /** By path. An entry ends when its file is written. */
  readonly unwritten: Map<string, Bytes>
}

export function overlayDisk(disk: Disk): OverlayDisk {
  const unwritten = new Map<string, Bytes>()
  return {
    ...disk,
    unwritten,
    read: async (path, bytesMax) => unwritten.get(path) ?? (await disk.read(path, bytesMax)),
    async writeDurable(path, bytes) {
      await disk.writeDurable(path, bytes)
      unwritten.delete(path)
    }
  }
}

/** Raise both with each new step. */
const homeFormat = { number: 1, firstVersion: '0.34.0' }

const formatFile = 'daemon/format'
const failuresFile = 'daemon/failures.json'

const failuresFormat = json.struct({
  failures: json.array(json.struct({ release: json.string, message: json.string })),
  daemon: json.optional(json.string)
})

interface StoredHome {
  /** 0 if it has never been migrated. */
  readonly format: number
  readonly pointer: Pointer | null
  readonly failures: json.Infer<typeof failuresFormat> | null
  readonly hasBeforeHook: boolean
  /** Null if the file is missing or unreadable. */
  readonly read: (name: string) => Promise<string | null>
  readonly has: (name: string) => Promise<boolean>
}

/** Returns the new text of its file, or null to leave it alone. */
type Step = (home: StoredHome, text: string | null) => Promise<string | null> | string | null

const steps: readonly (readonly [file: string, step: Step])[] = [
  ['trust-all-proxies', markEveryProxyTrusted],
  ['trusted-proxies', listTrustedProxies],
  ['daemon/hook-moment', inheritHookMoment],
  [failuresFile, (_, text) => text && migrateFailures(text)],
  ['daemon/analysis', (_, text) => text && migrateAnalysis(text, 'record')]
]

/**
 * Call it with the home's lock, before anything else writes: the steps know an older home by the files
 * that it lacks. What cannot be written stays in `disk.unwritten`, and is tried again at the next start.
 */
export async function migrateHome(
  disk: OverlayDisk,
  path: string,
  config: Pick<StoredHome, 'hasBeforeHook'>
): Promise<void> {
  const home = { ...(await readHome(disk, path)), ...config }
  // Each daemon puts its version into that file when it starts.
  const writer = home.failures === null ? homeFormat.firstVersion : (home.failures.daemon ?? '0')
  if (home.format >= homeFormat.number && isAtLeast(writer, homeFormat.firstVersion)) return
  const write = async (name: string, text: string): Promise<void> => {
    disk.unwritten.set(`${path}/${name}`, fromText(text))
    await orNull(() => disk.writeDurable(`${path}/${name}`, fromText(text)))
  }
  await orNull(() => disk.makeFolder(`${path}/daemon`, 0o700))
  for (const [name, step] of steps) {
    const text = await home.read(name)
    const migrated = await step(home, text)
    if (migrated !== null && migrated !== text) await write(name, migrated)
  }
  if (disk.unwritten.size === 0 && home.format < homeFormat.number)
    await write(formatFile, `${homeFormat.number}\n`)
}

async function readHome(disk: Disk, path: string): Promise<Omit<StoredHome, 'hasBeforeHook'>> {
  const readBytes = async (name: string) => await orNull(() => disk.read(`${path}/${name}`))
  const read = async (name: string): Promise<string | null> => {
    const bytes = await readBytes(name)
    return bytes && toText(bytes)
  }
  return {
    format: json.parseOr(json.count, (await read(formatFile)) ?? '', () => 0),
    pointer: tryDecodePointer(await readBytes('current')),
    failures: json.parseOr(failuresFormat, (await read(failuresFile)) ?? '', () => null),
    read,
    has: async (name) => (await orNull(() => disk.stat(`${path}/${name}`))) !== null
  }
}

/**
 * Before 0.5.0, which added `manifests`, the HTTP proxy passed on every peer's forwarding headers. Such
 * a node may be behind a CDN. 0.33.0 goes by this empty file.
 */
async function markEveryProxyTrusted(home: StoredHome): Promise<string | null> {
  if (home.format > 0 || home.pointer === null || (await home.has('manifests'))) return null
  const spec = (await home.read(`versions/${home.pointer.release}.run`)) ?? ''
  return json.parseOr(json.struct({ hold: json.oneOf(true) }), spec, () => null) && ''
}

/** Only once, because the operator may then narrow the list or delete it. */
async function listTrustedProxies(home: StoredHome, text: string | null): Promise<string | null> {
  const isMarked = (await home.read('trust-all-proxies')) !== null
  return home.format === 0 && text === null && isMarked ? '0.0.0.0/0\n::/0\n' : null
}

/**
 * In a handover that stops the app, 0.18.0 ran `hooks.before` after the stop, and 0.22.0, which added
 * `masked.json`, before it. A hook is not safe at the other moment, so the home keeps the one that it had.
 */
async function inheritHookMoment(home: StoredHome, text: string | null): Promise<string | null> {
  const { pointer, failures, hasBeforeHook } = home
  if (text !== null) return null
  if (pointer === null || !hasBeforeHook) return 'either\n'
  if (!(await home.has('daemon/masked.json'))) return 'stopped\n'
  // A hook that has never run, or that is blocking an upgrade, may have been written for 0.18.0.
  const last = failures?.failures.at(-1)
  // oxlint-disable-next-line messages/no-matching -- These are the words of 0.22.0.
  const isByHook = last?.message.startsWith('[hooks] before') === true
  const isBlocking = isByHook && last.release !== pointer.release
  return pointer.prev === null || isBlocking ? 'either\n' : 'running\n'
}
