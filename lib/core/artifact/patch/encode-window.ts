/** Diffs and compresses one window of a patch. This is where generating a patch takes its time. */
import { concat, type Bytes } from '../../base/bytes.ts'
import type { Disk } from '../../base/ports.ts'
import { KIB, MIB } from '../../base/units.ts'
import { readParts, type FilePart } from './concatenated-files.ts'
import type { EncodedWindow } from './format.ts'
import { findStreamsQuickly } from './hash-matcher.ts'
import { packStream, compressedSize, type Effort } from './stream-compression.ts'
import { literalStreams, streamNames, encodeStreams, type PatchStreams } from './streams.ts'
import { MatchFinder } from './match-finder.ts'
import { alignTarget, type AlignmentParams } from './align.ts'
import { alignSparsely } from './sparse-align.ts'
import { suffixArray } from './suffix-array.ts'

/** Plain data, so that it can be sent to another process. */
export interface WindowJob {
  readonly source: { readonly folder: string; readonly parts: readonly FilePart[] }
  readonly target: { readonly folder: string; readonly parts: readonly FilePart[] }
  readonly effort: Effort
  /** Equal for jobs with the same result. */
  readonly key: Bytes
}

export type WindowStreams = EncodedWindow['streams']

/** `onProgress` receives the completed share, from 0 to 1. */
export type WindowEncoder = (
  job: WindowJob,
  onProgress: (share: number) => void
) => Promise<WindowStreams>

/** The usual share of the time that diffing takes; compression takes the rest. */
const diffShare = 0.7

export async function encodeWindow(
  disk: Disk,
  { source, target, effort }: WindowJob,
  onProgress: (share: number) => void
): Promise<WindowStreams> {
  const from = await readParts(disk, source.folder, source.parts)
  const to = await readParts(disk, target.folder, target.parts)
  const diffed = from.byteLength === 0 ? 0 : diffShare
  const streams = await diff(from, to, effort, (at) => onProgress((diffed * at) / to.byteLength))
  const total = streamNames.reduce((sum, name) => sum + streams[name].byteLength, 0)
  let done = 0
  const pack = async (raw: Bytes): Promise<WindowStreams[0]> => {
    const report = (at: number): void => onProgress(diffed + ((1 - diffed) * (done + at)) / total)
    const packed = await packStream(raw, effort, report)
    done += raw.byteLength
    return packed
  }
  const { control, zeros, differences, extra } = streams
  return [await pack(control), await pack(zeros), await pack(differences), await pack(extra)]
}

async function diff(
  source: Bytes,
  target: Bytes,
  effort: Effort,
  onProgress: (bytes: number) => void
): Promise<PatchStreams> {
  if (source.byteLength === 0) {
    return literalStreams(target)
  }
  if (effort === 'best') return await findBestStreams(source, target)
  if (effort !== 'urgent') return findStreamsQuickly(source, target, onProgress)
  return encodeStreams(source, target, alignSparsely(source, target, onProgress))
}

type Choice = Pick<AlignmentParams, 'threshold' | 'perBit'>
type Candidates = readonly [Choice, ...Choice[]]

/** Best for every large binary measured. A sample overweights seeks and would not select it. */
const forLargePrograms: Candidates = [{ threshold: 2, perBit: 1 }]
/** The first also suits mixed content; the second suits many small files. */
const forLargeText: Candidates = [
  { threshold: 12, perBit: 2 },
  { threshold: 24, perBit: 3 }
]
/** Binaries favour low thresholds and text high ones. Each list starts with the usual best. */
const forPrograms: Candidates = [
  { threshold: 8, perBit: 1 },
  { threshold: 4, perBit: 2 },
  ...forLargePrograms
]
const forText: Candidates = [
  { threshold: 12, perBit: 2 },
  { threshold: 24, perBit: 1 },
  { threshold: 24, perBit: 2 },
  { threshold: 4, perBit: 3 }
]
const defaultCandidates = { programs: forPrograms, texts: forText }
const largeCandidates = { programs: forLargePrograms, texts: forLargeText }
/** From this threshold only every third offset is searched. Long matches are still found. */
const sparseThreshold = 12
/** Brotli qualities for comparing candidates. Small streams use the final quality. */
const exactQuality = 11
const fastQuality = 7
const maxExactBytes = 256 * KIB
/** From this size only every second suffix is indexed: half the time and memory at little cost. */
const sparseIndexMinBytes = 4 * MIB
/** With more new bytes than this, candidates are compared on a sample of half this size. */
const defaultMaxTrialBytes = 4 * MIB

/**
 * Returns the smallest streams found that produce `target` from `source`. With more than
 * `maxTrialBytes` new bytes, parameters are chosen on a sample.
 */
export async function findBestStreams(
  source: Bytes,
  target: Bytes,
  maxTrialBytes = defaultMaxTrialBytes
): Promise<PatchStreams> {
  const order = suffixArray(source, source.byteLength < sparseIndexMinBytes ? 1 : 2)
  const matches = new MatchFinder(source, target, order, false)
  const sample = sampleNewBytes(matches, maxTrialBytes)
  const choices = sample === null ? defaultCandidates : largeCandidates
  const best = await bestTrial(matches.withTarget(sample ?? target, true), choices)
  return sample === null ? best.streams : buildStreams(matches, best.choice)
}

interface Trial {
  readonly choice: Choice
  readonly streams: PatchStreams
  /** Estimated compressed size. */
  readonly size: number
}

/** Detects whether the data is binary or text, then tries each parameter set for that kind. */
async function bestTrial(
  matches: MatchFinder,
  { programs: [program, ...programs], texts: [text, ...texts] }: Readonly<typeof defaultCandidates>
): Promise<Trial> {
  const asProgram = await runTrial(matches, program)
  const asText = await runTrial(matches, text)
  const isText = asText.size < asProgram.size
  let best = isText ? asText : asProgram
  for (const choice of isText ? texts : programs) {
    const trial = await runTrial(matches, choice)
    if (trial.size < best.size) best = trial
  }
  return best
}

async function runTrial(matches: MatchFinder, choice: Choice): Promise<Trial> {
  const streams = buildStreams(matches, choice)
  const raw = streamNames.reduce((sum, name) => sum + streams[name].byteLength, 0)
  let size = 0
  for (const name of streamNames) {
    size += await compressedSize(streams[name], raw <= maxExactBytes ? exactQuality : fastQuality)
  }
  return { choice, streams, size }
}

function buildStreams(matches: MatchFinder, choice: Choice): PatchStreams {
  const { source, target } = matches
  const params = { ...choice, minStride: choice.threshold < sparseThreshold ? 1 : 3, maxStride: 7 }
  const ops = alignTarget(matches, () => params)
  return encodeStreams(source, target, ops)
}

const blockBytes = 4 * KIB
/**
 * The sample consists of this many contiguous parts. Many short parts would lose locality and need
 * more seeks than the full target does.
 */
const parts = 16

/**
 * Returns a deterministic sample of `maxBytes / 2`, spread over the target blocks that do not occur
 * in the source. Returns null if at most `maxBytes` are new.
 */
export function sampleNewBytes(matches: MatchFinder, maxBytes: number): Bytes | null {
  const { target } = matches
  const blocks: Bytes[] = []
  for (let offset = 0; offset < target.byteLength; offset += blockBytes) {
    const block = target.subarray(offset, offset + blockBytes)
    // Only even source offsets may be indexed, so try both parities.
    const size = block.byteLength - 1
    if (!matches.has(offset, size) && !matches.has(offset + 1, size)) blocks.push(block)
  }
  if (blocks.length * blockBytes <= maxBytes) return null
  const blocksPerPart = Math.max(1, Math.floor(maxBytes / 2 / blockBytes / parts))
  const step = blocks.length / parts
  return concat(
    Array.from({ length: parts }, (_, i) => Math.floor(i * step)).flatMap((first) =>
      blocks.slice(first, first + blocksPerPart)
    )
  )
}
