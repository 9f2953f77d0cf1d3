/**
 * Runs a shadow (a test start without a network) of an image release in a container, on a copy of its
 * volumes.
 */
import { mkdir } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { assert } from '../../../../core/base/assert.ts'
import { type ContainerJob, containerHostname } from '../../../container/job.ts'
import type { Jail } from '../../../sandbox/jail/jail.ts'
import { spawnSession } from '../../../sandbox/jail/session.ts'
import { addressExpander } from '../../spec/environment.ts'
import {
  observerJob,
  systemFiles,
  withLoopbackAddresses,
  type Staging
} from '../../shadow/jail-layout.ts'
import { observeShadow, type JailRunResult, type Observer } from '../../shadow/jail-run.ts'
import type { ShadowRunOptions } from '../../shadow/jail-run.ts'
import type { ShadowJob } from '../../shadow/messages.ts'
import { containerEnvironment, containerExpander, containerJob } from './commands.ts'
import { settingsOf } from './container-spec.ts'
import { isolated, removeIsolated } from './isolated.ts'

export interface ContainerShadowJob extends ShadowJob {
  readonly container: ContainerJob
}

const observerScript = fileURLToPath(new URL('./shadow-main.js', import.meta.url))

/** As in the jail of a process, `full` monitoring routes every destination to loopback. */
const networkScript = `
set -eu
ip link set lo up
echo 0 > /proc/sys/net/ipv4/ip_unprivileged_port_start
echo 0 2147483647 > /proc/sys/net/ipv4/ping_group_range || :
if [ "$0" = full ]; then
  ip route add local 0.0.0.0/0 dev lo
  [ ! -d /proc/sys/net/ipv6 ] || ip -6 route add local ::/0 dev lo
fi
echo >&3
exec "$@" 3>&-
`

export async function runContainerShadow(
  { path }: Jail,
  staging: Staging,
  options: ShadowRunOptions
): Promise<JailRunResult> {
  const order = await shadowJob(staging)
  const argv = ['sh', '-c', networkScript, staging.watch ?? 'off', process.execPath, observerScript]
  const start: Observer['start'] = async (signal, handlers) =>
    await spawnSession(isolated(argv), { path, signal }, handlers)
  try {
    // A container has no path to the live state, so it needs no decoy.
    return await observeShadow({ order, decoy: null, start }, options)
  } finally {
    await removeIsolated(order.container)
  }
}

async function shadowJob(staging: Staging): Promise<ContainerShadowJob> {
  const { app, state, scratch } = staging
  assert(state.tag === 'folder', 'the state of a container is copied')
  await mkdir(scratch, { recursive: true, mode: 0o700 })
  const { argv, ports } = settingsOf(app.spec)
  const spec = withLoopbackAddresses(app.spec)
  const env = containerEnvironment({ ...app, spec })
  const command = {
    argv: staging.command?.run.map(containerExpander(spec)) ?? argv.map(addressExpander(spec)),
    env,
    cwd: '/',
    fill: containerExpander(spec)
  }
  const job = observerJob(staging, command, [])
  const container = readingHostFolders(containerJob(app, 'shadow'))
  const files = await systemFiles(scratch, containerHostname(container))
  const mounts = files.map(({ path, at }) => ({ source: path, destination: at, isWritable: false }))
  return {
    ...job,
    listen: job.listen.map((entry) => ({ ...entry, port: ports?.[entry.name] })),
    container: { ...container, state: state.path, mounts }
  }
}

/** The live app uses those folders. */
function readingHostFolders(job: ContainerJob): ContainerJob {
  const { isolation } = job.image
  if (isolation === undefined) return job
  const mounts = isolation.mounts.map((mount) => ({ ...mount, isWritable: false }))
  return { ...job, image: { ...job.image, isolation: { ...isolation, mounts } } }
}
