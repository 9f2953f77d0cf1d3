/** Diffs and compresses one window of a patch. This is where generating a patch takes its time. */
import type { Bytes } from '../../base/bytes.ts'
import type { Disk } from '../../base/ports.ts'
import { readParts, type FilePart } from './concatenated-files.ts'
import type { EncodedWindow } from './format.ts'
import { findStreamsQuickly } from './hash-matcher.ts'
import { packStream, type Effort } from './stream-compression.ts'
import { literalStreams, streamNames, type PatchStreams } from './streams.ts'
import { findBestStreams } from './tune-alignment.ts'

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
  return findStreamsQuickly(source, target, onProgress)
}
