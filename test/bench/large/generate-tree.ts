import { chmod, mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { concat, fromText, type Bytes } from '../../../lib/core/base/bytes.ts'
import { FuzzRandom } from '../../security/fuzz/random.ts'

/** File kinds, with their share of the tree and size range in bytes. */
const kinds = {
  source: { share: 0.95, sizes: [1_000, 26_000], text: true },
  bundle: { share: 0.048, sizes: [50_000, 250_000], text: true },
  program: { share: 0.002, sizes: [2_000_000, 8_000_000], text: false }
} as const

type FileKind = keyof typeof kinds

/** Percentage of files changed in the second version. */
const changedOf100: Readonly<Record<FileKind, number>> = { source: 8, bundle: 10, program: 50 }

/** Recurring lines and snippets, as in real code. */
interface Corpus {
  readonly lines: readonly Bytes[]
  readonly snippets: readonly Bytes[]
}

/**
 * Writes version 1 or 2 of a seeded tree averaging `scale` × 30 KB per file: text, binaries whose addresses
 * shift on insertion, and some incompressible data. Version 2 changes, removes, adds and renames
 * files.
 */
export async function writeLargeTree(
  folder: string,
  {
    seed,
    files,
    version,
    scale = 1
  }: {
    readonly seed: string
    readonly files: number
    readonly version: 1 | 2
    readonly scale?: number
  }
): Promise<void> {
  const corpus = createCorpus(new FuzzRandom(seed, -1))
  await write(join(folder, 'ota.json'), fromText(`{"version":"${version}.0.0"}`), 0o644)
  for (let i = 0; i < files; i += 1) {
    const random = new FuzzRandom(seed, i)
    const kind = kindAt(i, files)
    const path = `${kind}/${random.pick(syllables)}${random.below(40)}/${words(random, 1)}-${i}`
    const changes = new FuzzRandom(`${seed} fate`, i)
    const isChanged = changes.below(100) < changedOf100[kind]
    // Per 1,000 source files, five are removed, five added and five moved.
    const lot = kind === 'source' ? changes.below(1_000) : 1_000
    if (lot < 5 ? version === 2 : lot < 10 && version === 1) continue
    const at = version === 2 && lot >= 10 && lot < 15 ? `moved/${path}` : path
    const bytes = content(
      { kind, scale },
      random,
      corpus,
      version === 2 && isChanged ? changes : null
    )
    await write(join(folder, at), bytes, kind === 'program' ? 0o755 : 0o644)
  }
}

function kindAt(index: number, files: number): FileKind {
  const programs = Math.ceil(files * kinds.program.share)
  const bundles = Math.ceil(files * kinds.bundle.share)
  return index < programs ? 'program' : index < programs + bundles ? 'bundle' : 'source'
}

function content(
  { kind, scale }: { readonly kind: FileKind; readonly scale: number },
  random: FuzzRandom,
  corpus: Corpus,
  change: FuzzRandom | null
): Bytes {
  const [from, to] = kinds[kind].sizes
  const size = Math.ceil(scale * (from + random.below(to - from)))
  if (kinds[kind].text) return text(size, random, corpus, change)
  return program(size, random, corpus, change)
}

function text(
  size: number,
  random: FuzzRandom,
  { lines }: Corpus,
  change: FuzzRandom | null
): Bytes {
  const parts: Bytes[] = []
  for (let made = 0; made < size;) {
    const line = random.chance(2, 3) ? random.pick(lines) : fromText(`${words(random, 6)};\n`)
    if (change?.chance(1, 40) === true) parts.push(fromText(`// ${words(change, 5)}\n`))
    parts.push(line)
    made += line.byteLength
  }
  return concat(parts)
}

/** Generates snippets that refer to each other, so an insertion shifts all later addresses. */
function program(
  size: number,
  random: FuzzRandom,
  { snippets }: Corpus,
  change: FuzzRandom | null
): Bytes {
  const out = new Uint8Array(size + 4_096)
  const view = new DataView(out.buffer)
  const packed = random.bytes(size >> 4)
  out.set(packed)
  let at = packed.byteLength
  const more = change === null ? 0 : 64 + 16 * change.below(64)
  const put = at + Math.floor((size - at) / (2 + random.below(6)))
  let isPut = more === 0
  while (at < size) {
    if (!isPut && at >= put && change !== null) {
      out.set(change.bytes(more), at)
      at += more
      isPut = true
    }
    const snippet = random.pick(snippets)
    out.set(snippet, at)
    at += snippet.byteLength
    const target = packed.byteLength + random.below(size - packed.byteLength)
    view.setUint32(at, target >= put ? target + more : target, true)
    at += 4
  }
  return out.subarray(0, at)
}

function createCorpus(random: FuzzRandom): Corpus {
  const lines = Array.from({ length: 6_000 }, () =>
    fromText(`${' '.repeat(2 * random.below(4))}${words(random, 3 + random.below(6))}\n`)
  )
  const snippets = Array.from({ length: 700 }, () => random.bytes(6 + random.below(30)))
  return { lines, snippets }
}

const syllables = 'ar be con di er fo get im let map no on put re set ti un val wi ex'.split(' ')

function words(random: FuzzRandom, count: number): string {
  return Array.from({ length: count }, () =>
    Array.from({ length: 1 + random.below(4) }, () => random.pick(syllables)).join('')
  ).join(' ')
}

const folders = new Set<string>()

async function write(path: string, bytes: Bytes, mode: number): Promise<void> {
  const folder = dirname(path)
  if (!folders.has(folder)) await mkdir(folder, { recursive: true })
  folders.add(folder)
  await writeFile(path, bytes)
  if (mode !== 0o644) await chmod(path, mode)
}
