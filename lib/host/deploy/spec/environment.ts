/** Builds the command line and environment of an app process. */
import { dirname } from 'node:path'
import {
  listenPlaceholders,
  listenVariables
} from '../../../core/records/ota-json/listen-variables.ts'
import { defaultStopTarget } from '../../../core/records/ota-json/stop-target.ts'
import { portExpander, portVariables, expandEnv } from '../../launcher/sockets/ports.ts'
import type { SpawnOrder } from '../../launcher/types.ts'
import { appPath } from '../../sandbox/jail/app-node.ts'
import type { RunSpec } from './runspec-format.ts'
import type { AppPaths } from '../home/home.ts'

/** The spawn request for the launcher. */
export function spawnOrder(spec: RunSpec, gen: string, paths: AppPaths): SpawnOrder {
  const fill = placeholderExpander(spec, paths)
  const versions = spec.listen.flatMap(({ name, proxyProtocol }) =>
    proxyProtocol === undefined ? [] : [[name, proxyProtocol] as const]
  )
  return {
    release: spec.release,
    gen,
    argv: spec.argv.map(fill),
    env: { ...environment(paths, spec), ...expandEnv(spec.env, fill, spec.literalEnv) },
    ...(spec.literalEnv && { literalEnv: spec.literalEnv }),
    cwd: paths.tree,
    ports: spec.proxy ? spec.listen.map(({ name }) => name) : [],
    ...(versions.length > 0 && { proxyProtocol: Object.fromEntries(versions) }),
    ...(spec.umask !== undefined && { umask: spec.umask }),
    signal: spec.signal,
    stopTarget: spec.stopTarget ?? defaultStopTarget(spec.argv)
  }
}

/** Only `LANG` and `TZ` are inherited from the daemon's environment. */
export function environment(
  paths: AppPaths,
  { release, params, listen = [] }: Pick<RunSpec, 'release' | 'params'> & Partial<RunSpec>
): Readonly<Record<string, string>> {
  const { LANG, TZ } = process.env
  return {
    PATH: appPath(paths.nodeFolder ?? dirname(process.execPath)),
    HOME: paths.state,
    TMPDIR: paths.tmp,
    // Root could write bytecode into the read-only release folder.
    PYTHONDONTWRITEBYTECODE: '1',
    // Python holds back what it prints to a pipe, so errors would be logged and counted late.
    PYTHONUNBUFFERED: '1',
    OTA_PROTO: '1',
    OTA_MODE: 'live',
    OTA_RELEASE: release,
    OTA_STATE_DIR: paths.state,
    OTA_ERAS: `${dirname(paths.config)}/eras`,
    ...listenVariables(listen),
    ...(params ? { OTA_PARAMS_FILE: paths.params } : {}),
    ...(LANG === undefined ? {} : { LANG }),
    ...(TZ === undefined ? {} : { TZ })
  }
}

/** The app's environment with its ports filled in, as the launcher does for the app itself. */
export function probeEnvironment(
  env: SpawnOrder['env'],
  listen: readonly { readonly name: string }[],
  ports: Readonly<Record<string, number>>,
  literal?: readonly string[]
): SpawnOrder['env'] {
  const names = listen.map(({ name }) => name).filter((name) => Object.hasOwn(ports, name))
  return { ...expandEnv(env, portExpander(names, ports), literal), ...portVariables(names, ports) }
}

/** Fills in paths and `listen` addresses. The proxy's private ports are known only at each start. */
export function placeholderExpander(spec: RunSpec, paths: AppPaths): (text: string) => string {
  const [fillPaths, fillAddresses] = [pathExpander(paths), addressExpander(spec)]
  return (text) => fillPaths(fillAddresses(text))
}

/** A worker has no `listen` entries, and finds the app's addresses in its `env`. */
export function addressExpander({ listen, env }: RunSpec): (text: string) => string {
  const values = { ...env, ...listenVariables(listen) }
  return (text) => text.replace(listenPlaceholders, (all, name: string) => values[name] ?? all)
}

export function pathExpander(paths: AppPaths): (text: string) => string {
  const values = new Map<string, string>(Object.entries(paths))
  return (text) =>
    text.replace(/(\$?)\{([a-z]+)\}/g, (all, dollar: string, name: string) =>
      dollar === '' ? (values.get(name) ?? all) : all
    )
}
