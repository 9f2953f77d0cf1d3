/** Assembles a container's root file system and runc bundle, in the starter's mount namespace. */
import * as fs from 'node:fs'
import { basename, join } from 'node:path'
import { readLimit } from '../system/proc.ts'
import { findInRoot, readInRoot } from './image-root.ts'
import { withInit } from './init.ts'
import {
  bundleFolder,
  containerId,
  containerPaths,
  writableFolder,
  containerHostname
} from './job.ts'
import type { BindMount, ContainerJob } from './job.ts'
import { useLayer } from './layer.ts'
import { networkFiles } from './network-files.ts'
import { mountOverlay } from './overlay.ts'
import { runtimeConfig } from './runtime-config.ts'
import { resolveUser } from './user.ts'
import { mountVolumes } from './volumes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { deniedToContainer } from './permissions.ts'

const defaultPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/** Returns whether the container's first process will be the shell that `withInit` added. */
export async function createBundle(
  job: ContainerJob,
  command: { readonly argv: readonly string[]; readonly env: Readonly<Record<string, string>> }
): Promise<boolean> {
  const { isolation } = job.image
  const denial = isolation && deniedToContainer(job.home, isolation)
  if (denial) throw new OtaError('NO_PERMISSION', `${denial.text}; ${denial.remedy}`)
  const bundle = bundleFolder(job)
  const hostname = containerHostname(job)
  const root = await mountRoot(job, join(bundle, 'root'))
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
  const { argv, env, hasShell } = withInit(command, (path) => findInRoot(root, path) !== null)
  const { nofile } = job.limits
  const nofileHard = readLimit('self', 'open files')?.hard ?? Infinity
  const config = runtimeConfig({
    id: containerId(job),
    root,
    argv,
    env: { PATH: defaultPath, HOSTNAME: hostname, ...env },
    workdir: job.image.workdir,
    user: { ...user, groups: [...user.groups, job.configGroup ?? user.gid] },
    umask: job.umask,
    limits: { ...job.limits, nofile: nofile === null ? null : Math.min(nofile, nofileHard) },
    hostname,
    isolation,
    terminal: job.input === 'terminal',
    mounts
  })
  fs.writeFileSync(join(bundle, 'config.json'), JSON.stringify(config), { mode: 0o600 })
  return hasShell
}

/** Copies the home's list of eras, which the daemon replaces by renaming, if it has changed. */
export function refreshEras(job: ContainerJob): void {
  copyIfChanged(join(job.home, 'eras'), sharedPath(job, containerPaths.eras))
}

async function mountRoot({ home, name, release }: ContainerJob, root: string): Promise<string> {
  // Stays in use until this process exits.
  const { folders } = await useLayer(home, release)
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
