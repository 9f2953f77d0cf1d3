import type { Bytes } from '../../base/bytes.ts'
import { KIB, MIB } from '../../base/units.ts'
import { Matches } from './match.ts'
import { parse } from './parse.ts'
import { sampleOf } from './sample.ts'
import { sizeOf } from './stream-coder.ts'
import { encodeStreams, streamNames, type Streams } from './streams.ts'
import { suffixArray } from './suffix.ts'

/**
 * Bytes that a new alignment must explain beyond the old one, and how many more for each bit of the
 * move to it.
 */
interface Choice {
  readonly threshold: number
  readonly perBit: number
}

type Choices = readonly [Choice, ...Choice[]]

/** The best for every large program so far; in a sample moves weigh more, and speak against it. */
const forLargePrograms: Choices = [{ threshold: 2, perBit: 1 }]
/** The first also for what is of both, the second for many small files. */
const forLargeText: Choices = [
  { threshold: 12, perBit: 2 },
  { threshold: 24, perBit: 3 }
]
/** Programs want to move for little, text for much; of each the usual, then what may be better. */
const forPrograms: Choices = [
  { threshold: 8, perBit: 1 },
  { threshold: 4, perBit: 2 },
  ...forLargePrograms
]
const forText: Choices = [
  { threshold: 12, perBit: 2 },
  { threshold: 24, perBit: 1 },
  { threshold: 24, perBit: 2 },
  { threshold: 4, perBit: 3 }
]
const usual = { programs: forPrograms, texts: forText }
const large = { programs: forLargePrograms, texts: forLargeText }
/** Qualities of brotli to choose with: small streams at the one they are packed with. */
const exactly = 11
const quickly = 7
const exactBytesMost = 256 * KIB
/** From here on every second suffix is enough: half the time and memory, and hardly a byte more. */
const halvedFrom = 4 * MIB
/** A choice is tried on all that is new up to here, on a sample of half as much beyond. */
const triedBytesMost = 4 * MIB

/**
 * What makes `target` from `source` in the fewest bytes, of some ways to align the two; beyond
 * `triedMost` new bytes judged by a sample of half as many.
 */
export async function bestOf(
  source: Bytes,
  target: Bytes,
  triedMost = triedBytesMost
): Promise<Streams> {
  const order = suffixArray(source, source.byteLength < halvedFrom ? 1 : 2)
  const matches = new Matches(source, target, order, false)
  const sample = sampleOf(matches, triedMost)
  const choices = sample === null ? usual : large
  const best = await chosen(matches.of(sample ?? target, true), choices)
  return sample === null ? best.streams : streamsOf(matches, best.choice)
}

interface Tried {
  readonly choice: Choice
  readonly streams: Streams
  /** Packed quickly. */
  readonly size: number
}

/** Sees whether it is a program or text, parses with each choice for it, and keeps the smallest. */
async function chosen(
  matches: Matches,
  { programs: [program, ...programs], texts: [text, ...texts] }: Readonly<typeof usual>
): Promise<Tried> {
  const asProgram = await tried(matches, program)
  const asText = await tried(matches, text)
  const isText = asText.size < asProgram.size
  let best = isText ? asText : asProgram
  for (const choice of isText ? texts : programs) {
    const other = await tried(matches, choice)
    if (other.size < best.size) best = other
  }
  return best
}

async function tried(matches: Matches, choice: Choice): Promise<Tried> {
  const streams = streamsOf(matches, choice)
  const raw = streamNames.reduce((sum, name) => sum + streams[name].byteLength, 0)
  let size = 0
  for (const name of streamNames) {
    size += await sizeOf(streams[name], raw <= exactBytesMost ? exactly : quickly)
  }
  return { choice, streams, size }
}

function streamsOf(matches: Matches, { threshold, perBit }: Choice): Streams {
  const { source, target } = matches
  return encodeStreams(source, target, parse(matches, threshold, perBit))
}
