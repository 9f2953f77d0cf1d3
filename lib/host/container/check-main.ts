/** Usage: `check-main.js HOME NAME [limits]`. Creates a container without starting it, to test the host. */
import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { OtaError } from '../../core/base/errors.ts'
import { KIB, MIB, MINUTE } from '../../core/base/units.ts'
import { noLimits, type Limits } from '../sandbox/privileges/limits.ts'
import { ignoreDebugSignal } from '../system/debug-signal.ts'
import { helperEnv, runHelper } from './helper.ts'
import { bundleFolder, containerId, runtimeFolder, writableFolder } from './job.ts'
import type { ContainerName } from './job.ts'
import { mountOverlay } from './overlay.ts'
import { lockPath, removeLocked } from './remove.ts'
import { runtimeConfig } from './runtime-config.ts'
import { runtimeArgv } from './runtime.ts'
import { unmount } from './syscalls.ts'
import { waitForLock } from '../system/file-lock.ts'

const sampleBytes = 128 * KIB
const blockBytes = 512
const sampleLimits: Limits = { memory: 256 * MIB, pids: 256, nofile: null }

ignoreDebugSignal()
await runHelper('', async () => {
  const [home = '', name = '', subject] = process.argv.slice(2)
  const container = { home, name }
  fs.mkdirSync(runtimeFolder(home), { recursive: true, mode: 0o700 })
  await waitForLock(lockPath(container), MINUTE)
  await removeLocked(container)
  try {
    create(container, mountSample(container), subject === 'limits' ? sampleLimits : noLimits)
  } finally {
    await removeLocked(container)
  }
})

function mountSample(container: ContainerName): string {
  const folder = join(writableFolder(container.home), container.name)
  const lower = join(folder, 'lower')
  fs.mkdirSync(lower, { recursive: true, mode: 0o700 })
  fs.writeFileSync(join(lower, 'sample'), randomBytes(sampleBytes))
  const root = mountOverlay(folder, [lower], join(bundleFolder(container), 'root'))
  fs.chmodSync(join(root, 'sample'), 0o755)
  // Linux turns metacopy off, without an error, on a file system that lacks extended attributes.
  if (fs.statSync(join(folder, 'upper', 'sample')).blocks * blockBytes >= sampleBytes) {
    throw new OtaError('HOST_UNSUPPORTED', 'overlays in the home do not support metacopy')
  }
  return root
}

function create(container: ContainerName, root: string, limits: Limits): void {
  const [bundle, id] = [bundleFolder(container), containerId(container)]
  const config = runtimeConfig({
    id,
    root,
    argv: ['/sample'],
    env: {},
    workdir: '/',
    user: { uid: 0, gid: 0, groups: [], home: '/' },
    umask: 0o022,
    limits,
    hostname: 'check',
    mounts: []
  })
  fs.writeFileSync(join(bundle, 'config.json'), JSON.stringify(config))
  const [program = '', ...args] = runtimeArgv(container, 'create', [`--bundle=${bundle}`, id])
  const { status } = spawnSync(program, args, { env: helperEnv, stdio: ['ignore', 1, 2] })
  unmount(root)
  if (status !== 0) throw new OtaError('INTERNAL', `${program} cannot create a container`)
}
