import { dirname } from 'node:path'
import type { SpawnOrder } from '../launcher/config.ts'
import type { RunSpec } from './runspec.ts'

/** What a start line may name. */
export interface Places {
  readonly tree: string
  readonly state: string
  readonly config: string
  readonly tmp: string
  /** The file with the parameters in force. */
  readonly params: string
  /** Folder with a copy of the daemon's Node, if the app user cannot run the original. */
  readonly nodeFolder?: string
}

/** What the launcher is asked to start. */
export function spawnOrder(spec: RunSpec, gen: string, places: Places): SpawnOrder {
  const fill = filler(places)
  const versions = spec.listen.flatMap(({ name, proxyProtocol }) =>
    proxyProtocol === undefined ? [] : [[name, proxyProtocol] as const]
  )
  return {
    release: spec.release,
    gen,
    argv: spec.argv.map(fill),
    env: { ...environment(places, spec), ...filled(spec.env, fill) },
    cwd: places.tree,
    ports: spec.proxy ? spec.listen.map(({ name }) => name) : [],
    ...(versions.length > 0 && { proxyProtocol: Object.fromEntries(versions) }),
    signal: spec.signal
  }
}

/** An allow-list; nothing of the daemon's own environment but language and zone passes. */
export function environment(
  places: Places,
  { release, params }: Pick<RunSpec, 'release' | 'params'>
): Readonly<Record<string, string>> {
  const { LANG, TZ } = process.env
  const path = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
  return {
    // The Node that runs us comes first: `node` in a start line is found however we were installed.
    PATH: `${places.nodeFolder ?? dirname(process.execPath)}:${path}`,
    HOME: places.state,
    TMPDIR: places.tmp,
    // Root could write bytecode into the read-only release folder.
    PYTHONDONTWRITEBYTECODE: '1',
    OTA_PROTO: '1',
    OTA_MODE: 'live',
    OTA_RELEASE: release,
    OTA_STATE_DIR: places.state,
    OTA_ERAS: `${dirname(places.config)}/eras`,
    ...(params ? { OTA_PARAMS_FILE: places.params } : {}),
    ...(LANG === undefined ? {} : { LANG }),
    ...(TZ === undefined ? {} : { TZ })
  }
}

export function filler(places: Places): (text: string) => string {
  const words = new Map<string, string>(Object.entries(places))
  return (text) =>
    text.replace(/(\$?)\{([a-z]+)\}/g, (all, dollar: string, word: string) =>
      dollar === '' ? (words.get(word) ?? all) : all
    )
}

function filled(
  env: Readonly<Record<string, string>>,
  fill: (text: string) => string
): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(env).map(([key, value]) => [key, fill(value)]))
}
