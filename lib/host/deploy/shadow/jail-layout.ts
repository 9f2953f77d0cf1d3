/**
 * Builds the mounts and environment of the sandbox (jail) for a shadow, which is a test start of a new
 * version, and the job for the observer, the process in the jail that starts and watches the app.
 */
import * as fs from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { persistFolder } from '../../../core/artifact/symlink-rules.ts'
import { environment, placeholderExpander } from '../spec/environment.ts'
import type { Overlay, Mount, SessionJob } from '../../sandbox/jail/job.ts'
import { nodeMounts } from '../../sandbox/jail/node-mounts.ts'
import { packageMountPoint, packageMounts, pathInJail } from '../../sandbox/jail/package-mounts.ts'
import type { SystemMounts } from '../../sandbox/jail/system-mounts.ts'
import { resolverAddress } from '../../sandbox/egress/resolver.ts'
import { listeningSockets, socketsMax } from '../../sandbox/egress/unix-sockets.ts'
import type { Decoy, EgressMonitorOptions } from '../../sandbox/egress/monitor.ts'
import { readProc } from '../../system/proc.ts'
import type { Hook } from '../../../core/records/ota-json/types.ts'
import type { Installation } from '../spec/installation.ts'
import type { RunSpec } from '../spec/runspec-format.ts'
import type { ShadowJob } from './messages.ts'
import type { Owner } from '../home/walk.ts'
import { defaultPassOptions } from '../../launcher/process/start.ts'
import { expandEnv } from '../../launcher/sockets/ports.ts'
import { isWithin } from '../../../core/records/build-recipe.ts'

/** Paths inside the jail, the same on every host. */
const jailPaths = {
  tree: '/app/tree',
  state: '/app/state',
  config: '/app/config',
  tmp: '/tmp',
  params: '/app/params.json'
}
/** Where the release's links to its persistent paths lead. */
const persistMountPoint = join(jailPaths.tree, '..', '..', persistFolder)
const tmpBytes = 1 << 28

/** Signal delivery can be slow on a busy host. */
const signalSlackMs = 5_000

/** How the state is mounted. */
export type StateMount =
  | { readonly tag: 'folder'; readonly path: string }
  | { readonly tag: 'layer'; readonly layer: Omit<Overlay, 'at'> }
  /** The live state, read-only. */
  | { readonly tag: 'live'; readonly path: string; readonly owner: Owner }

export interface Staging {
  readonly app: Installation
  readonly config: string | null
  readonly state: StateMount
  /** The folder that stands in for `persist/`, if the release has persistent paths. */
  readonly persist?: string | null
  /** Copies of the release's writable folders; `at` is relative to the tree. */
  readonly writable?: readonly Mount[]
  /** The decoy folder, and the live state path to mount it at. */
  readonly decoy: { readonly path: string; readonly at: string } | null
  /** A temporary folder for this shadow. */
  readonly scratch: string
  /** Null disables egress monitoring. */
  readonly watch: EgressMonitorOptions['how'] | null
  /** Runs instead of the app. */
  readonly command?: Hook
  /** Whether the upgrade goes on without a result. */
  readonly isOptional?: boolean
}

export interface Staged {
  readonly job: Omit<SessionJob, 'signal'>
  readonly order: ShadowJob
}

/** Creates the needed files in `scratch` and describes the jail. */
export async function stageShadow(staging: Staging, system: SystemMounts): Promise<Staged> {
  const { app, scratch, state, decoy, config, watch, persist = null, writable = [] } = staging
  await fs.mkdir(scratch, { recursive: true, mode: 0o700 })
  const node = await nodeMounts()
  const decoys = watch === null ? [] : decoysFor(staging, system)
  const sockets = join(scratch, 'sockets')
  await fs.mkdir(sockets, { recursive: true, mode: 0o700 })
  const folders = [
    { path: sockets, at: `${packageMountPoint}/sockets` },
    ...(state.tag === 'folder' ? [{ path: state.path, at: jailPaths.state }] : []),
    ...(persist === null ? [] : [{ path: persist, at: persistMountPoint }]),
    ...writable.map(({ path, at }) => ({ path, at: join(jailPaths.tree, at) })),
    ...(decoy === null ? [] : [decoy])
  ]
  const mounted = [
    { path: app.paths.tree, at: jailPaths.tree },
    ...(config === null ? [] : [{ path: config, at: jailPaths.config }]),
    ...(app.spec.params ? [{ path: app.paths.params, at: jailPaths.params }] : []),
    ...(state.tag === 'live' ? [{ path: state.path, at: jailPaths.state }] : [])
  ]
  const job = {
    argv: [node.own, pathInJail(new URL('./jail-main.js', import.meta.url))],
    cwd: '/tmp',
    readOnly: [
      ...node.places,
      ...(await packageMounts(scratch)),
      ...(await systemFiles(scratch)),
      ...mounted
    ],
    writable: folders,
    env: new Map([['PATH', node.path]]),
    tmpBytes,
    links: [
      ...linksFor(decoys),
      ...(decoy === null ? [] : [{ path: decoy.at, at: join(dirname(decoy.at), 'live') }])
    ],
    overlays: state.tag === 'layer' ? [{ ...state.layer, at: jailPaths.state }] : [],
    network: watch === 'full' ? ('everything' as const) : ('loopback' as const),
    ...(state.tag === 'live' ? { user: state.owner } : {})
  }
  return { job, order: processJob(staging, node.path, decoys) }
}

function processJob(staging: Staging, path: string, decoys: readonly Decoy[]): ShadowJob {
  const spec = withLoopbackAddresses(staging.app.spec)
  const fill = placeholderExpander(spec, jailPaths)
  const env = environment(jailPaths, spec)
  const readOnly: Readonly<Record<string, string>> =
    staging.state.tag === 'live' ? { OTA_STATE_RO: '1' } : {}
  const command = {
    argv: (staging.command?.run ?? spec.argv).map(fill),
    env: { ...env, PATH: path, ...expandEnv(spec.env, fill, spec.literalEnv), ...readOnly },
    cwd: jailPaths.tree
  }
  return observerJob(staging, { ...command, fill }, decoys)
}

interface ShadowCommand extends Pick<ShadowJob, 'argv' | 'env' | 'cwd'> {
  /** Expands the paths in probe commands. */
  readonly fill: (text: string) => string
}

export function observerJob(
  { app: { spec, gen }, watch, isOptional = false, command }: Staging,
  { argv, env, cwd, fill }: ShadowCommand,
  decoys: readonly Decoy[]
): ShadowJob {
  const sockets = spec.passes ? spec.listen.map(({ name, spares }) => ({ name, spares })) : []
  const listen = spec.listen.map(({ name, address }) => {
    if (spec.proxy) return { name, address, how: 'port' as const }
    return { name, address: onLoopback(address), how: spec.passes ? 'passed' : 'own' } as const
  })
  return {
    watch: watch === null ? null : { how: watch, decoys },
    release: spec.release,
    gen,
    argv,
    env: { ...env, OTA_MODE: 'shadow' },
    literalEnv: spec.literalEnv,
    cwd,
    pass: { level: spec.level, mode: 'live', sockets, watchdogMs: spec.watchdogMs },
    listen,
    probes: spec.probes.map((probe) =>
      'run' in probe ? { ...probe, run: probe.run.map(fill) } : probe
    ),
    shadowProbe: spec.shadowProbe?.map(fill) ?? null,
    startTimeoutMs: spec.startTimeoutMs,
    isOptional,
    intervalMs: spec.intervalMs,
    timeoutMs: spec.timeoutMs,
    badForMs: spec.badForMs,
    windowMs: spec.shadow.windowMs,
    stop: { signal: spec.signal, graceMs: spec.stopTimeoutMs + spec.lingerMs + signalSlackMs },
    limits: spec.limits,
    ...(command && {
      isCommand: true,
      listen: [],
      pass: defaultPassOptions,
      startTimeoutMs: command.timeoutMs
    })
  }
}

/** The same port on the jail's private loopback interface. */
function onLoopback(address: string): string {
  const port = address.slice(address.lastIndexOf(':') + 1)
  return address.startsWith('[::1]') ? `::1:${port}` : `127.0.0.1:${port}`
}

/** A shadow run has none of the host's addresses, so the app must not be told to bind one. */
export function withLoopbackAddresses(spec: RunSpec): RunSpec {
  const listen = spec.listen.map((entry) => ({ ...entry, address: onLoopback(entry.address) }))
  return { ...spec, listen }
}

/** Name service files that reveal nothing of the host and point to the recording resolver. */
export async function systemFiles(
  scratch: string,
  ...ownNames: readonly string[]
): Promise<readonly Mount[]> {
  const texts = {
    'resolv.conf': `nameserver ${resolverAddress}\noptions timeout:1 attempts:2\n`,
    hosts: `127.0.0.1 ${['localhost', ...ownNames].join(' ')}\n::1 localhost\n`,
    // Other sources would make libc connect to sockets on its own.
    'nsswitch.conf': 'passwd: files\ngroup: files\nshadow: files\nhosts: files dns\n'
  }
  for (const [name, text] of Object.entries(texts)) {
    await fs.writeFile(join(scratch, name), text)
    await fs.chmod(join(scratch, name), 0o644)
  }
  return Object.keys(texts).map((name) => ({ path: join(scratch, name), at: `/etc/${name}` }))
}

/** On most machines `/var/run` is `/run`: programs use both names for a socket. */
function linksFor(decoys: readonly Decoy[]): readonly Mount[] {
  const paths = decoys.filter(({ kind }) => kind === 'path')
  const links = paths.map(({ name, at }) => ({ path: at, at: name }))
  const isUsed = paths.some(({ name }) => name.startsWith('/var/run/'))
  return isUsed ? links : [...links, { path: '/run', at: '/var/run' }]
}

/** Decoys for the host's listening sockets, except at paths that the jail already uses. */
function decoysFor({ decoy }: Staging, system: SystemMounts): readonly Decoy[] {
  const taken = [...system.readOnly, ...system.links].map(({ at }) => at)
  const mounted = [
    ...taken,
    packageMountPoint,
    '/app',
    '/tmp',
    '/proc',
    '/dev',
    '/node',
    decoy?.at ?? packageMountPoint
  ]
  const isFree = (path: string): boolean =>
    !mounted.some((mount) => isWithin(path, mount) || isWithin(mount, path))
  return listeningSockets(readProc('net/unix'))
    .filter(({ kind, name }) => kind === 'abstract' || isFree(name))
    .slice(0, socketsMax)
    .map((socket, index) => ({ ...socket, at: `${packageMountPoint}/sockets/${index}` }))
}
