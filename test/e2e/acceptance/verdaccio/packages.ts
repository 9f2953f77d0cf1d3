/** Builds release folders from Verdaccio versions on npm. */
import { execFile } from 'node:child_process'
import { cp, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Shipped } from '../../../demo/releases.ts'
import { prune } from '../prune.ts'

/** Start, check and migration scripts added to each release. */
const scriptsDir = join(process.cwd(), 'fixtures', 'acceptance', 'verdaccio')

/** A Verdaccio version and its state schema. */
export interface Version {
  readonly version: string
  readonly schema: 1 | 2
}

/** Whether a release gets a shadow run before it takes over. */
type ShadowMode = 'shadow' | 'none'

/** The last version exits immediately on Node 20. */
export const versions: readonly Version[] = [
  { version: '5.0.4', schema: 1 },
  { version: '6.5.0', schema: 2 },
  { version: '6.10.4', schema: 2 }
]

const run = promisify(execFile)

/** Returns why the npm registry is unavailable, or null if it is reachable. */
export async function checkRegistry(): Promise<string | null> {
  const [{ version } = { version: '' }] = versions
  const limits = ['--fetch-retries=0', '--fetch-timeout=15000']
  try {
    await run('npm', ['view', `verdaccio@${version}`, 'version', ...limits], { timeout: 30_000 })
    return null
  } catch (error) {
    const { stderr = '', message } = error as Error & { readonly stderr?: string }
    return /npm (?:error|ERR!) (?!code)(.+)/.exec(stderr)?.[1] ?? message
  }
}

/** Installs a version as a release folder under `root`. */
export async function installVersion(root: string, { version, schema }: Version): Promise<Shipped> {
  const folder = join(root, version)
  await mkdir(folder, { recursive: true })
  // One version depends on a node-fetch tag that some mirrors lack.
  const manifest = { name: 'verdaccio-shipped', private: true, overrides: { 'node-fetch': '2' } }
  await writeFile(join(folder, 'package.json'), JSON.stringify(manifest))
  const quiet = ['--no-audit', '--no-fund', '--ignore-scripts', '--no-bin-links']
  const only = ['--omit=dev', '--omit=optional', '--engine-strict=false']
  await run('npm', ['install', `verdaccio@${version}`, ...quiet, ...only], {
    cwd: folder,
    timeout: 300_000
  })
  await prune(join(folder, 'node_modules'))
  await cp(scriptsDir, folder, { recursive: true })
  await writeFile(
    join(folder, 'ota.json'),
    JSON.stringify(makeOtaJson(version, schema, 'shadow'), null, 2)
  )
  return { label: version, folder }
}

/** Copies a release with the shadow run disabled, to exercise rollback. */
export async function copyWithoutShadow({ label, folder }: Shipped): Promise<Shipped> {
  const copy = `${folder}-unseen`
  await cp(folder, copy, { recursive: true })
  const otaJson = makeOtaJson(label, 2, 'none')
  await writeFile(join(copy, 'ota.json'), JSON.stringify(otaJson, null, 2))
  return { label: `${label}+unseen`, folder: copy }
}

function makeOtaJson(version: string, schema: 1 | 2, shadowMode: ShadowMode): object {
  const kinds = { packages: { is: 'durable' }, people: { is: 'durable' } }
  return {
    ota: 1,
    name: 'verdaccio',
    version,
    start: ['node', 'start.cjs', '${PORT}', '{state}'],
    startTimeout: 20,
    listen: [{ name: 'http', default: '127.0.0.1:4873' }],
    health: { probe: { http: 'http:/-/ping' }, interval: 0.5, badFor: 5 },
    handover: { class: 'exclusive', proxy: 'hold', warm: 2, observe: 1, drainMax: 5, maxPause: 60 },
    state: { class: 'snapshot', schema, ...(schema === 2 && { from: [1] }), kinds },
    ...(schema === 2 && { migrate: { run: ['node', 'migrate.cjs'], timeout: 60 } }),
    check: { run: ['node', 'check.cjs', String(schema)], timeout: 30 },
    shadow: { policy: shadowMode === 'shadow' ? 'prefer' : 'off', window: 2 },
    network: { policy: 'off' }
  }
}
