import { execFile } from 'node:child_process'
import { cp, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Shipped } from '../../demo/releases.ts'
import { prune } from '../prune.ts'

/** What the packager of Verdaccio adds to it: a start, a check, a migration. */
const added = join(process.cwd(), 'fixtures', 'acceptance', 'verdaccio')

/** A version of Verdaccio in the registry, and the form in which it keeps its secret. */
export interface Version {
  readonly version: string
  readonly schema: 1 | 2
}

/** How a version is tried before it takes over: beside the one that runs, or not at all. */
type Rehearsal = 'shadow' | 'none'

/** The last of these asks for a later Node than 20, and ends at once where there is none. */
export const versions: readonly Version[] = [
  { version: '5.0.4', schema: 1 },
  { version: '6.5.0', schema: 2 },
  { version: '6.10.4', schema: 2 }
]

const run = promisify(execFile)

/** Says why the registry cannot be asked; null if it can. */
export async function whyNoRegistry(): Promise<string | null> {
  const [{ version } = { version: '' }] = versions
  const patience = ['--fetch-retries=0', '--fetch-timeout=15000']
  try {
    await run('npm', ['view', `verdaccio@${version}`, 'version', ...patience], { timeout: 30_000 })
    return null
  } catch (error) {
    const { stderr = '', message } = error as Error & { readonly stderr?: string }
    return /npm (?:error|ERR!) (?!code)(.+)/.exec(stderr)?.[1] ?? message
  }
}

/** Installs one version below `root`, as a tree that can be shipped. */
export async function layVersion(root: string, { version, schema }: Version): Promise<Shipped> {
  const folder = join(root, version)
  await mkdir(folder, { recursive: true })
  // one of the versions asks for a tag of node-fetch that not every mirror of the registry keeps
  const about = { name: 'verdaccio-shipped', private: true, overrides: { 'node-fetch': '2' } }
  await writeFile(join(folder, 'package.json'), JSON.stringify(about))
  const quiet = ['--no-audit', '--no-fund', '--ignore-scripts', '--no-bin-links']
  const only = ['--omit=dev', '--omit=optional', '--engine-strict=false']
  await run('npm', ['install', `verdaccio@${version}`, ...quiet, ...only], {
    cwd: folder,
    timeout: 300_000
  })
  await prune(join(folder, 'node_modules'))
  await cp(added, folder, { recursive: true })
  await writeFile(
    join(folder, 'ota.json'),
    JSON.stringify(makeOtaJson(version, schema, 'shadow'), null, 2)
  )
  return { label: version, folder }
}

/** The same program, released again by people who want no rehearsal: it has to be taken back. */
export async function layUnseen({ label, folder }: Shipped): Promise<Shipped> {
  const unseen = `${folder}-unseen`
  await cp(folder, unseen, { recursive: true })
  const otaJson = makeOtaJson(label, 2, 'none')
  await writeFile(join(unseen, 'ota.json'), JSON.stringify(otaJson, null, 2))
  return { label: `${label}+unseen`, folder: unseen }
}

function makeOtaJson(version: string, schema: 1 | 2, rehearsal: Rehearsal): object {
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
    shadow: { policy: rehearsal === 'shadow' ? 'prefer' : 'off', window: 2 },
    network: { policy: 'off' }
  }
}
