// `npm run suite -- packages`: installs the .deb and the archive on machines without Node.
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, rmSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join, resolve } from 'node:path'
import { VERSION } from '../../../lib/core/base/package-version.ts'
import { buildPackages, formats } from '../../../scripts/package/build.ts'
import { namesFlag, readFlags } from '../../support/flags.ts'
import { distPath, repoRoot } from '../../support/paths.ts'
import { matrixFlags, runMatrix, select, usageError } from '../install/matrix.ts'
import { activateScenario } from './activate-scenario.ts'
import { dailyScenario } from './daily-scenario.ts'
import {
  arm64Debian,
  foreignNode,
  dailyDownloads,
  giteaProgram,
  installPrograms,
  operatorDownloads,
  prepareContainers,
  productionDownloads,
  run,
  shopModules
} from './debian.ts'
import { monitorScenario } from './monitor-scenario.ts'
import { operatorScenario } from './operator-scenario.ts'
import { productionScenario } from './production-scenario.ts'
import { archiveScenario, arm64Scenario, debScenario } from './scenarios.ts'
import { seederScenario } from './seeder-scenario.ts'
import { setupScenario } from './setup-scenario.ts'

const scenarios = {
  deb: debScenario,
  setup: setupScenario,
  archive: archiveScenario,
  arm64: arm64Scenario,
  activate: activateScenario,
  seeder: seederScenario,
  monitor: monitorScenario,
  operator: operatorScenario,
  daily: dailyScenario,
  production: productionScenario
}
const { values: flags } = readFlags({
  options: {
    case: namesFlag(Object.keys(scenarios)),
    packages: { type: 'string', default: '' },
    quick: { type: 'boolean', default: false },
    keep: matrixFlags.keep
  }
})
const names = select(flags.case, Object.keys(scenarios)) as readonly (keyof typeof scenarios)[]
const work = join(repoRoot, 'build', 'machines', 'packages')
const folder = flags.packages === '' ? work : resolve(flags.packages)
const arm64Name = `upswell-${VERSION}-linux-arm64.tar.xz`
const packages = {
  deb: join(folder, `upswell_${VERSION}_amd64.deb`),
  archive: join(folder, `upswell-${VERSION}-linux-x64.tar.xz`),
  arm64Archive: join(existsSync(join(folder, arm64Name)) ? folder : work, arm64Name),
  unpacked: join(work, 'upswell')
}

/** Does everything that needs the network. */
function prepare(): void {
  prepareContainers()
  if (names.includes('operator')) operatorDownloads()
  // These cases run the working tree.
  if (names.every((name) => ['activate', 'seeder', 'monitor', 'operator'].includes(name))) return
  installPrograms()
  if (names.includes('daily')) for (const fetch of [dailyDownloads, giteaProgram]) fetch()
  if (names.includes('production')) for (const fetch of [productionDownloads, shopModules]) fetch()
  rmSync(work, { recursive: true, force: true })
  run('mkdir', ['-p', work])
  if (flags.packages === '') {
    const args = [
      distPath('scripts/package/main.js'),
      '--out',
      work,
      ...formats.map((name) => `--format=${name}`)
    ]
    execFileSync(process.execPath, [...args, ...(flags.quick ? ['--quick'] : [])], {
      stdio: 'inherit'
    })
  }
  run('sha256sum', ['--check', 'SHA256SUMS'], folder)
  if (names.includes('deb')) run('lintian', ['--fail-on=error', packages.deb])
  run('tar', ['-xf', packages.archive, '-C', work])
  if (!names.includes('arm64')) return
  const node = foreignNode('linux-aarch64')
  arm64Debian()
  if (existsSync(packages.arm64Archive)) return
  buildPackages({ node, formats: ['archive'], out: work, level: 0, anyNode: true })
}

process.env['PATH'] = `${process.env['PATH']}:/usr/sbin:/sbin`
if (process.getuid?.() !== 0 || process.arch !== 'x64') usageError('this suite needs root on x64')
if (process.env['UPSWELL_TEST_NAMESPACE'] === undefined) {
  prepare()
  const inside = ['sh', '-ec', 'ip link set lo up; exec "$@"', 'sh', ...process.argv]
  const env = { ...process.env, UPSWELL_TEST_NAMESPACE: '1' }
  process.exitCode =
    spawnSync('unshare', ['--net', ...inside], { env, stdio: 'inherit' }).status ?? 1
} else {
  assert.deepEqual(Object.keys(networkInterfaces()), ['lo'])
  // The cases use the same ports.
  await runMatrix(
    names.map((name) => ({
      name,
      run: async (context) => await scenarios[name](context, packages)
    })),
    { concurrency: '1', keep: flags.keep }
  )
}
