/** Assembles a container's root file system and OCI bundle, in the starter's mount namespace. */
import * as fs from 'node:fs'
import { existsSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { networkInterfaces } from 'node:os'
import { OtaError } from '../../core/base/errors.ts'
import {
  containerLink,
  hostAddress,
  nameServerAddress,
  hostNames
} from '../../core/base/container-addresses.ts'
import { readLimit } from '../system/proc.ts'
import { findInRoot, readInRoot, resolveUser } from './image-root.ts'
import {
  bundleFolder,
  containerId,
  writableFolder,
  containerHostname,
  type BindMount,
  type ContainerJob
} from './job.ts'
import { useLayer, type Layer } from './layer.ts'
import { mountOverlay } from './overlay.ts'
import { markForRescue } from './rescue.ts'
import { runtimeConfig } from './runtime-config.ts'
import { mountVolumes } from './volumes.ts'
import { deniedToContainer } from './permissions.ts'
import type { Command } from '../sandbox/privileges/app-user.ts'
import { systemPath } from '../sandbox/jail/system-mounts.ts'
import { containerPaths } from '../../core/records/image/types.ts'

/** Waits for the command, and meanwhile for any orphan. `exit` keeps the shell from using `exec`. */
const shellInit = ['/bin/sh', '-c', '"$@"; exit', 'init']
/** See `outlivesCommand`. */
const lastingInit = [
  '/bin/sh',
  '-c',
  '"$@" 3>&-; set -- $?; echo $1 >&3; read -r _ <&3; exit $1',
  'init'
]
const exportPid = ['/bin/sh', '-c', 'LISTEN_PID=$$; export LISTEN_PID; exec "$@"', 'init']
const initPrograms = /^(?:(?:dumb-|my_)?init|tini(?:-static)?|catatonit|systemd|s6-svscan)$/
/** These exit with their command, and work as any other process too. */
const minimalInits = /^(?:dumb-init|tini(?:-static)?)$/
/** s6-overlay refuses to run as any other process, even behind an entrypoint script. */
const s6Overlay = '/package/admin/s6-overlay'
/** libc ignores any further name servers. */
const nameServersMax = 3

/** Returns whether the container's first process will be the shell that `withInit` added. */
export async function createBundle(job: ContainerJob, command: Command): Promise<boolean> {
  const { isolation } = job.image
  const denial = isolation && deniedToContainer(job.home, isolation)
  if (denial) throw new OtaError('NO_PERMISSION', `${denial.text}; ${denial.remedy}`)
  const bundle = bundleFolder(job)
  const hostname = containerHostname(job)
  // Stays in use until this process exits.
  const layer = await useLayer(job.home, job.release)
  const root = mountRoot(job, layer, join(bundle, 'root'))
  if (job.isApp) await markForRescue(job, job.release)
  const user = resolveUser(job.image.user, {
    passwd: readInRoot(root, '/etc/passwd'),
    group: readInRoot(root, '/etc/group')
  })
  const mounts = [
    ...networkMounts(bundle, hostname),
    ...nodeMounts(job),
    ...(await mountVolumes(job, { bundle, root, user })),
    ...(isolation?.mounts ?? []),
    ...(job.mounts ?? [])
  ]
  const imageHas = (path: string): boolean => findInRoot(root, path) !== null
  const { argv, env, hasShell } = withInit(command, imageHas, job.image.outlivesCommand)
  const { nofile } = job.limits
  const nofileHard = readLimit('self', 'open files')?.hard ?? Infinity
  const config = runtimeConfig({
    id: containerId(job),
    root,
    argv,
    env: { PATH: systemPath, HOSTNAME: hostname, ...env },
    workdir: job.image.workdir,
    user: { ...user, groups: [...user.groups, job.configGroup ?? user.gid] },
    umask: job.umask,
    limits: { ...job.limits, nofile: nofile === null ? null : Math.min(nofile, nofileHard) },
    hostname,
    isolation,
    terminal: job.input === 'terminal',
    has32Bit: layer.has32Bit,
    mounts
  })
  fs.writeFileSync(join(bundle, 'config.json'), JSON.stringify(config), { mode: 0o600 })
  return hasShell
}

/** Copies the home's list of eras, which the daemon replaces by renaming, if it has changed. */
export function refreshEras(job: ContainerJob): void {
  copyIfChanged(join(job.home, 'eras'), sharedPath(job, containerPaths.eras))
}

function mountRoot({ home, name }: ContainerJob, { folders }: Layer, root: string): string {
  mountOverlay(join(writableFolder(home), name), folders, root)
  // The root of an overlay has the attributes of its top layer.
  const { uid, gid, mode } = fs.statSync(folders[0])
  fs.chownSync(root, uid, gid)
  fs.chmodSync(root, mode)
  const tmp = join(root, containerPaths.tmp)
  if (fs.lstatSync(tmp, { throwIfNoEntry: false }) === undefined) {
    fs.mkdirSync(tmp)
    fs.chmodSync(tmp, 0o1777)
  }
  return root
}

function networkMounts(bundle: string, hostname: string): readonly BindMount[] {
  return Object.entries(networkFiles(hostname)).map(([name, text]) => {
    const source = join(bundle, name)
    fs.writeFileSync(source, text, { mode: 0o644 })
    return { source, destination: `/etc/${name}`, isWritable: true }
  })
}

function nodeMounts(job: ContainerJob): readonly BindMount[] {
  const { home, release } = job
  const { node, state, config, params } = containerPaths
  for (const path of [state, config]) fs.mkdirSync(sharedPath(job, path), { recursive: true })
  copyIfChanged(join(home, 'versions', `${release}.params`), sharedPath(job, params))
  refreshEras(job)
  const shared = { source: sharedPath(job, ''), destination: node, isWritable: false }
  if (job.withoutConfig === true) return [shared]
  return [shared, { source: join(home, 'config'), destination: config, isWritable: false }]
}

/** Where the bundle keeps a path of the container's `/upswell` folder. */
function sharedPath(job: ContainerJob, path: string): string {
  return join(bundleFolder(job), 'shared', basename(path))
}

function copyIfChanged(from: string, to: string): void {
  if (!fs.existsSync(from)) return
  const bytes = fs.readFileSync(from)
  if (fs.existsSync(to) && fs.readFileSync(to).equals(bytes)) return
  fs.writeFileSync(`${to}.new`, bytes, { mode: 0o644 })
  fs.renameSync(`${to}.new`, to)
}

/**
 * Puts the image's own shell in front of a command, unless that would change how it runs. Linux
 * discards the signals that process 1 does not handle, and makes it the parent of every orphan, which
 * few programs expect.
 */
export function withInit(
  { argv, env }: Command,
  imageHas: (path: string) => boolean,
  outlivesCommand?: ContainerJob['image']['outlivesCommand']
): Command & { readonly hasShell: boolean } {
  const hasSockets = 'LISTEN_FDS' in env
  // Some shells drop other variables, such as `discovery.type`.
  const areNamesPlain = Object.keys(env).every((name) => /^[A-Za-z_]\w*$/.test(name))
  const program = basename(argv[0] ?? '')
  const isWrapped = outlivesCommand === 'always' && minimalInits.test(program)
  const hasInit = (initPrograms.test(program) && !isWrapped) || imageHas(s6Overlay)
  if (hasInit || !areNamesPlain || !imageHas('/bin/sh')) {
    return { argv, env: { ...env, ...(hasSockets && { LISTEN_PID: '1' }) }, hasShell: false }
  }
  if (outlivesCommand !== undefined) {
    // Without it, tini warns that it is not process 1.
    const reaper = isWrapped && { TINI_SUBREAPER: '1' }
    return { argv: [...lastingInit, ...argv], env: { ...reaper, ...env }, hasShell: true }
  }
  return { argv: [...shellInit, ...(hasSockets ? exportPid : []), ...argv], env, hasShell: true }
}

interface HostNetwork {
  readonly resolvConf: string
  readonly hosts: string
  /** Where the proxy reaches a container that has a namespace of its own; otherwise null. */
  readonly address: string | null
}

/** The text of a container's name resolution files, by their name in `/etc`. */
export function networkFiles(
  hostname: string,
  { resolvConf, hosts, address }: HostNetwork = readHostNetwork()
): Readonly<Record<string, string>> {
  const isSeparate = address !== null
  const own = `127.0.0.1 localhost\n::1 localhost\n${address ?? '127.0.1.1'} ${hostname}\n`
  // A server that listens on its own name must get that address alone.
  const others = hosts.replaceAll(/\S+/g, (word) => (isSeparate && word === hostname ? '' : word))
  return {
    'resolv.conf': isSeparate ? forwardedResolvConf(resolvConf) : resolvConf,
    hosts: `${others}\n${own}${isSeparate ? hostAddress : '127.0.0.1'} ${hostNames.join(' ')}\n`,
    hostname: `${hostname}\n`
  }
}

/** slirp4netns forwards to the host's first IPv4 name server, wherever that listens. */
function forwardedResolvConf(text: string): string {
  const servers = [...text.matchAll(/^nameserver\s+([\d.]+)\s/gm)].map(([, address]) => address)
  const fallbacks = servers.slice(1).filter((address) => address?.startsWith('127.') === false)
  const lines = [nameServerAddress, ...fallbacks].map((address) => `nameserver ${address}`)
  const settings = text.match(/^(?:search|domain|options)\s.*/gm) ?? []
  return [...lines.slice(0, nameServersMax), ...settings, ''].join('\n')
}

function readHostNetwork(): HostNetwork {
  return {
    resolvConf: `${readHostFile('/etc/resolv.conf')}\n`,
    hosts: readHostFile('/etc/hosts'),
    address:
      networkInterfaces()[containerLink]?.find(({ family }) => family === 'IPv4')?.address ?? null
  }
}

function readHostFile(path: string): string {
  return existsSync(path) ? readFileSync(path, 'utf8') : ''
}
