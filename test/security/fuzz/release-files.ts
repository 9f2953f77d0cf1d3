/** Fuzz targets for `ota.json`, policies and manifests. */
import { readFileSync } from 'node:fs'
import { equal, fromText, toText, type Bytes } from '../../../lib/core/base/bytes.ts'
import {
  decodeManifest,
  encodeManifest,
  type TreeEntry
} from '../../../lib/core/artifact/manifest.ts'
import { packTree } from '../../../lib/core/artifact/pack.ts'
import { unpackTree } from '../../../lib/core/artifact/unpack.ts'
import {
  decodePolicy,
  encodePolicy,
  type Policy
} from '../../../lib/core/records/authority/policy.ts'
import type { Artifact } from '../../../lib/core/records/authority/release.ts'
import { decodeOtaJson } from '../../../lib/core/records/ota-json/decode.ts'
import type { OtaJson } from '../../../lib/core/records/ota-json/types.ts'
import { readPolicyFile } from '../../../lib/core/rollout/plan/read-policy-file.ts'
import { checkPolicy } from '../../../lib/core/rollout/plan/validate-policy.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { hash } from '../../../lib/core/trust/hash.ts'
import { MemoryDisk } from '../../support/core/memory-disk.ts'
import type { FuzzRandom } from './random.ts'
import { mutateBytes, mutateValue, splice } from './mutate.ts'
import { attempt, assertSanity, type FuzzInput, type Outcome, type Target } from './target.ts'

/** `ota.json` of a release. */
export const otaJsons: Target = { name: 'ota.json', weight: 5, sanity: sanityOfOta, run: runOta }
/** Policies, as JSON files and in binary form. */
export const policies: Target = {
  name: 'policies',
  weight: 5,
  sanity: sanityOfPolicies,
  run: runPolicy
}
/** Manifests, and tree cores with a mutated block. */
export const manifests: Target = {
  name: 'manifests',
  weight: 5,
  sanity: sanityOfManifests,
  run: runManifest
}

const otas: readonly unknown[] = [
  JSON.parse(readFileSync('fixtures/apps/good/ota.json', 'utf8')),
  {
    ota: 1,
    name: 'relay',
    version: '2.4.0',
    level: 2,
    requires: { daemon: '1.4', os: ['linux'], arch: ['x64', 'arm64'], node: '>=20' },
    start: ['node', 'main.js', '--data', '{state}'],
    env: { MODE: 'edge' },
    startTimeout: 60,
    stop: { signal: 'SIGTERM', timeout: 30 },
    listen: [{ name: 'http', proto: 'tcp', default: '[::]:8080', spares: 4 }],
    health: { probe: { http: 'http:/healthz', expect: 204 }, interval: 0.5, badFor: 10 },
    handover: { class: 'exclusive', split: false, warm: 60, observe: 600, proxy: 'off' },
    state: { class: 'none' },
    network: { policy: 'prefer', expect: ['tcp:example.test:443'] },
    responsibility: { fixed: 3 },
    eras: ['mesh-2']
  }
]

const textOf = (value: unknown): Bytes => fromText(JSON.stringify(value) ?? 'null')

function sanityOfOta(): void {
  for (const ota of otas) assertSanity(decodeOtaJson(textOf(ota)).name !== '', 'a good ota.json')
}

async function runOta(random: FuzzRandom, offered: FuzzInput): Promise<Outcome> {
  const bytes = mutatedJson(otas, random)
  offered.what = 'ota.json'
  offered.bytes = bytes
  return await attempt(() => decodeOtaJson(bytes), otaViolation)
}

function mutatedJson(list: readonly unknown[], random: FuzzRandom): Bytes {
  const value = random.pick(list)
  if (random.chance(1, 3)) return mutateBytes(textOf(value), random)
  if (random.chance(1, 6)) return splice(textOf(value), textOf(random.pick(list)), random)
  return textOf(mutateValue(value, random, true))
}

/** Checks for a valid name, a start command and finite, non-negative numbers. */
function otaViolation(ota: OtaJson): string | null {
  if (!/^[a-z0-9]/.test(ota.name) || ota.name.length > 32) return 'invalid name'
  if (JSON.stringify(ota.start) === '[]') return 'nothing to start'
  const numbers = numbersIn(ota)
  return numbers.every((n) => Number.isFinite(n) && n >= 0) ? null : 'a number out of range'
}

function numbersIn(value: unknown): readonly number[] {
  if (typeof value === 'number') return [value]
  if (value instanceof Map) return [...value.values()].flatMap(numbersIn)
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(numbersIn) : []
}

const plans: readonly unknown[] = [
  { policy: 1, plan: 'standard' },
  { policy: 1, plan: 'urgent', undoSpread: '10m' },
  {
    policy: 1,
    plan: 'custom',
    channel: 'stable',
    kind: 'code',
    level: 'auto',
    stages: [{ share: 5, bake: '6h' }, { share: 25, bake: '1h' }, { share: 100, bake: '1h' }],
    holdBack: 3,
    onHalt: 'undo',
    undoUpTo: 10,
    gate: { settle: '60s', checkpoints: ['5m', '15m', '1h', '4h', '1d'], alpha: 0.01 },
    deadlines: { download: '1d', trial: '10m' },
    retry: { host: 3, timedOut: 2 },
    requires: { daemon: '1.4', protocol: [1, 1] }
  }
] // prettier-ignore
const census = { nodes: 3_000 }
const policyBytes = (['standard', 'short', 'urgent'] as const).map((preset) =>
  encodePolicy(compilePlan(preset, census))
)

function sanityOfPolicies(): void {
  for (const plan of plans) readPolicyFile(JSON.parse(toText(textOf(plan))), census)
  for (const bytes of policyBytes) checkPolicy(decodePolicy(bytes))
}

async function runPolicy(random: FuzzRandom, offered: FuzzInput): Promise<Outcome> {
  if (random.chance(1, 3)) {
    const bytes = random.chance(1, 4)
      ? splice(random.pick(policyBytes), random.pick(policyBytes), random)
      : mutateBytes(random.pick(policyBytes), random)
    offered.what = 'policy bytes'
    offered.bytes = bytes
    return await attempt(
      () => decodePolicy(bytes),
      (policy) => (equal(encodePolicy(policy), bytes) ? null : 'non-canonical encoding')
    )
  }
  const value = mutateValue(random.pick(plans), random, true)
  offered.what = 'a plan file'
  offered.bytes = textOf(value)
  // Policies are signed in binary form, so the encoder's checks apply too.
  return await attempt(() => {
    const { policy } = readPolicyFile(value, census)
    return { policy, bytes: encodePolicy(policy) }
  }, policyViolation)
}

interface Written {
  readonly policy: Policy
  readonly bytes: Bytes
}

/** Checks that shares increase to 100% and that the encoding round-trips. */
function policyViolation({ policy, bytes }: Written): string | null {
  const shares = policy.plan.stages.map(({ sharePpm }) => sharePpm)
  const isRising = shares.every((share, i) => share > (shares[i - 1] ?? 0))
  if (!isRising || shares.at(-1) !== 1_000_000) return 'shares do not increase to 100%'
  const back = decodePolicy(bytes)
  checkPolicy(back)
  return equal(encodePolicy(back), bytes) ? null : 'the policy does not round-trip'
}

const file = (path: string, content: Bytes, exec = false): TreeEntry => ({
  tag: 'file',
  path,
  exec,
  size: content.byteLength,
  hash: hash([content])
})
const contents: ReadonlyMap<string, Bytes> = new Map(
  ['bin/run', 'lib/a.js', 'lib/b.js'].map((path, i) => [path, fromText(`${path}\n`.repeat(40 * i))])
)
const entries: readonly TreeEntry[] = [
  ...[...contents].map(([path, content]) => file(path, content, path === 'bin/run')),
  { tag: 'link', path: 'lib/c.js', target: 'a.js' },
  { tag: 'folder', path: 'logs' }
]
const manifest = encodeManifest({ entries })
const otherManifest = encodeManifest({ entries: entries.slice(1) })

interface Core {
  readonly artifact: Artifact
  readonly blocks: readonly Bytes[]
}
let core: Core | null = null

async function coreOnce(): Promise<Core> {
  if (core !== null) return core
  const disk = new MemoryDisk()
  for (const [path, content] of contents) await disk.create(`from/${path}`, content, 0o644)
  const pack = await packTree(disk, 'from')
  const blocks: Bytes[] = []
  for await (const block of pack.blocks()) blocks.push(block)
  const { treeDigest, bytes } = pack
  const tree = { component: '', platform: 'linux-x64', treeDigest, entries: pack.entries }
  core = { artifact: { ...tree, bytes, tree: pack.core, patch: null }, blocks }
  return core
}

async function unpacked(blocks: readonly Bytes[], artifact: Artifact): Promise<MemoryDisk> {
  const disk = new MemoryDisk()
  const readBlock = async (index: number): Promise<Bytes> => blocks[index] ?? new Uint8Array(0)
  await unpackTree(disk, { artifact, readBlock, into: 'into', reuse: [] })
  return disk
}

async function sanityOfManifests(): Promise<void> {
  assertSanity(decodeManifest(manifest).entries.length === entries.length, 'a good manifest')
  const { blocks, artifact } = await coreOnce()
  assertSanity((await treeMismatch(await unpacked(blocks, artifact))) === null, 'a good tree core')
}

async function runManifest(random: FuzzRandom, offered: FuzzInput): Promise<Outcome> {
  if (random.chance(1, 3)) return await runCore(random, offered)
  const bytes = random.chance(1, 4)
    ? splice(manifest, otherManifest, random)
    : mutateBytes(manifest, random)
  offered.what = 'a manifest'
  offered.bytes = bytes
  return await attempt(
    () => decodeManifest(bytes),
    (read) => (equal(encodeManifest(read), bytes) ? null : 'non-canonical encoding')
  )
}

/** Mutates a block and sometimes the signed sizes. Unpacking must never yield a different tree. */
async function runCore(random: FuzzRandom, offered: FuzzInput): Promise<Outcome> {
  const { blocks, artifact } = await coreOnce()
  const at = random.below(blocks.length)
  const block = mutateBytes(blocks[at]!, random)
  const others = blocks.map((item, i) => (i === at ? block : item))
  const signed = random.chance(1, 3) ? mutateSizes(artifact, random) : artifact
  offered.what = `block ${at} of a tree core`
  offered.bytes = block
  return await attempt(() => unpacked(others, signed), treeMismatch)
}

function mutateSizes(artifact: Artifact, random: FuzzRandom): Artifact {
  const { entries: count, bytes, tree } = artifact
  const sizes = mutateValue({ count, bytes, blocks: tree.blocks, stored: tree.bytes }, random)
  const changed = { ...tree, blocks: sizes.blocks, bytes: sizes.stored }
  return { ...artifact, entries: sizes.count, bytes: sizes.bytes, tree: changed }
}

async function treeMismatch(disk: MemoryDisk): Promise<string | null> {
  const paths = disk.files().filter((path) => path.startsWith('into/'))
  if (paths.length !== contents.size) return 'another tree was unpacked'
  for (const [path, content] of contents) {
    const bytes = await disk.read(`into/${path}`)
    if (bytes === null || !equal(bytes, content)) return `${path} holds other bytes`
  }
  return null
}
