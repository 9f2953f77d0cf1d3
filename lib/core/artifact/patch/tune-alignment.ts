/** Tries several sets of alignment parameters and keeps the one that gives the smallest patch. */
import type { Bytes } from '../../base/bytes.ts'
import { KIB, MIB } from '../../base/units.ts'
import { MatchFinder } from './match-finder.ts'
import { alignTarget, type AlignmentParams } from './align.ts'
import { sampleNewBytes } from './sample.ts'
import { compressedSize } from './stream-compression.ts'
import { encodeStreams, streamNames, type PatchStreams } from './streams.ts'
import { suffixArray } from './suffix-array.ts'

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
