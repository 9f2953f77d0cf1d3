/**
 * The format in which a node sends its last failures, with the end of the app's output, to a signer (a person
 * who signs releases) who asks for them. All text in it is untrusted.
 */

import { fromText, toText, type Bytes } from '../base/bytes.ts'
import { KIB } from '../base/units.ts'
import { decodeWhole, encodeWhole, struct, type Codec, type Infer } from './codec/codec.ts'
import { ext, inOrder, opt } from './codec/collections.ts'
import { blob, id, key, ms, uint } from './codec/primitives.ts'
import { clipped } from './status-report.ts'

export const failureReportBytesMax = 16 * KIB
const failuresMax = 5
export const failingRoutesMax = 10
const outputBytesMax = 4 * KIB

const outputBytes = blob(outputBytesMax)
/** Any UTF-8 text. Writing keeps the last `outputBytesMax` bytes, cut at a character boundary. */
const output: Codec<string> = {
  read: (reader) => toText(outputBytes.read(reader)),
  write(writer, value) {
    const tail = fromText(value).subarray(-outputBytesMax)
    const firstCharacter = tail.findIndex((byte) => (byte & 0xc0) !== 0x80)
    outputBytes.write(writer, tail.subarray(Math.max(0, firstCharacter)))
  }
}

/** What one version did on a route. */
export type RouteResult = Infer<typeof result>
const result = struct({
  requests: uint,
  /** Requests that failed, were refused or went unanswered. */
  failed: uint,
  /** Of the successes, in microseconds. */
  p95Us: opt(uint)
})

export type FailingRoute = Infer<typeof route>
const route = struct({ name: clipped(128), old: result, new: result })

export type ReportedFailure = Infer<typeof failure>
const failure = struct({
  release: id,
  atMs: ms,
  /** `app`, `shadow`, `hook`, `install`, `traffic`, or a source added by a later version. */
  source: clipped(16),
  message: clipped(512),
  probe: opt(clipped(512)),
  fault: opt(struct({ text: clipped(256), remedy: clipped(256) })),
  routes: inOrder(failingRoutesMax, route),
  /** The end of stdout and stderr. */
  output
})

export type FailureReport = Omit<Infer<typeof report>, 'ext'>
const report = struct({
  /** The author, so that no node can pass on another's report as its own. */
  node: key,
  /** Newest first. */
  failures: inOrder(failuresMax, failure),
  ext
})

/** Shortens long texts, and omits the oldest failures if the report would be too large. */
export function encodeFailureReport({ node, failures }: FailureReport): Bytes {
  for (let count = failuresMax; ; count--) {
    const value = { node, failures: failures.slice(0, count), ext: [] }
    const bytes = encodeWhole(report, value, 'failure report')
    if (bytes.byteLength <= failureReportBytesMax) return bytes
  }
}

/** Throws `NOT_CANONICAL` or `OVER_LIMIT`. Ignores extensions. */
export function decodeFailureReport(bytes: Bytes): FailureReport {
  const options = { what: 'failure report', bytesMax: failureReportBytesMax }
  const { node, failures } = decodeWhole(report, bytes, options)
  return { node, failures }
}
