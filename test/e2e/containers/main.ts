// `npm run suite -- containers`: compares a node with podman, releases images under load and behind
// firewalls, and upgrades a systemd unit through `activate`.
import { spawnSync } from 'node:child_process'
import { namesFlag, readFlags } from '../../support/flags.ts'
import { nginxPackages, redisPackages } from '../../support/host/images/images.ts'
import { hasOwnNetwork, rerunInOwnNetwork } from '../../support/own-network.ts'
import { distPath } from '../../support/paths.ts'
import {
  matrixFlags,
  runMatrix,
  select,
  usageError,
  type CaseContext,
  type Case
} from '../install/matrix.ts'
import { firewallDownloads, installPrograms, prepareContainers, run } from '../machines/debian.ts'
import { ImageScenario } from './scenario.ts'
import { nginx, redis } from './services.ts'
import { withCluster } from './site.ts'
import { runDifferential } from './differential.ts'
import { runFirewalls } from './firewalls.ts'
import { ownFilesPackages, runOwnFiles } from './own-files.ts'
import { isolateHost, preparePodman } from './podman.ts'
import { runRealApp } from './real-apps.ts'

const imageCases: Readonly<Record<string, Case['run']>> = {
  differential: runDifferential,
  next: (context) => runRealApp('next', context),
  django: (context) => runRealApp('django', context),
  worker: (context) => runRealApp('worker', context),
  nginx: (context) => runImage(nginx, context),
  redis: (context) => runImage(redis, context),
  'own-files': runOwnFiles,
  firewalls: runFirewalls
}
const cases = [...Object.keys(imageCases), 'activate']
const { values: flags } = readFlags({
  options: { case: namesFlag(cases), keep: matrixFlags.keep }
})
const names = select(flags.case, cases)
const images = Object.entries(imageCases).filter(([name]) => names.includes(name))

/** Does everything that needs the network. */
function prepareImages(): void {
  // Debian's packages for these programs.
  const packages = { ip: 'iproute2', runc: 'runc', slirp4netns: 'slirp4netns', umoci: 'umoci' }
  const missing = Object.entries(packages).flatMap(([program, name]) =>
    spawnSync(program, ['--version']).error === undefined ? [] : [name]
  )
  run('apt-get', ['update'])
  if (missing.length > 0)
    run('apt-get', ['install', '--yes', '--no-install-recommends', ...missing])
  const built = names.filter((name) => ['differential', 'next', 'django', 'worker'].includes(name))
  if (built.length > 0) preparePodman(built)
  if (names.includes('firewalls')) {
    installPrograms({ busybox: 'busybox-static' })
    prepareContainers()
    firewallDownloads()
  }
  if (names.includes('own-files')) ownFilesPackages()
  if (names.includes('redis')) redisPackages()
  if (names.includes('nginx'))
    for (const libssl of ['previous', 'newest'] as const) nginxPackages(libssl)
}

/** That case has a network namespace of its own. */
function runActivate(): number {
  const args = [distPath('test/e2e/machines/main.js'), '--case', 'activate']
  const keep = flags.keep ? ['--keep'] : []
  return spawnSync(process.execPath, [...args, ...keep], { stdio: 'inherit' }).status ?? 1
}

async function runImage(create: typeof nginx, context: CaseContext): Promise<void> {
  const service = await create()
  try {
    await withCluster({ ...context, nodes: 3 }, async (cluster) => {
      await new ImageScenario(cluster, service, context.log).run()
    })
  } finally {
    service.close()
  }
}

if (process.getuid?.() !== 0) usageError('this suite needs root')
if (hasOwnNetwork) {
  isolateHost()
  // Each case counts the links of the namespace.
  await runMatrix(
    images.map(([name, runCase]) => ({ name, run: runCase })),
    { concurrency: '1', keep: flags.keep }
  )
} else {
  if (images.length > 0) prepareImages()
  const codes = [
    images.length > 0 ? rerunInOwnNetwork() : 0,
    names.includes('activate') ? runActivate() : 0
  ]
  process.exitCode = Math.max(...codes)
}
