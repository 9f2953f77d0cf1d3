/** Merges the replies of several nodes into one list of lines, in the order of their times. */
import { toText } from '../../core/base/bytes.ts'
import { SECOND } from '../../core/base/units.ts'
import { logLineBytesMax, type RemoteReply } from '../../core/records/frames/remote.ts'
import { processOfLine } from '../../core/records/ota-json/process-names.ts'
import { toZ32 } from '../../core/trust/z32.ts'

/** A smaller difference between clocks may be the time in transit. */
const skewMinMs = 2 * SECOND

export interface MergedLine {
  readonly node: string
  /** On this machine's clock. */
  readonly atMs: number
  readonly release: string
  /** The name of the process that printed it. */
  readonly process: string
  /** Untrusted. */
  readonly text: string
  /** Set instead of a text where output is missing; 0 if the amount is unknown. */
  readonly missingBytes?: number
}

interface Source {
  nextSeq: number
  /** The node's clock minus ours, at most: no reply can arrive before it was sent. */
  skewMs: number
  isCurrent: boolean
  /** Set after a line that was cut, since the rest does not name its process. */
  cutProcess?: string | undefined
}

export class LogMerger {
  /** By node, why it sends nothing. Untrusted. */
  readonly refusals = new Map<string, string>()
  readonly #sources = new Map<string, Source>()
  readonly #only: string | null
  #lines: MergedLine[] = []

  /** `only` keeps just the lines of that process. */
  constructor(only: string | null = null) {
    this.#only = only
  }

  add(reply: RemoteReply, nowMs: number): void {
    const { seq, state, lines, skippedBytes } = reply
    const node = toZ32(reply.node)
    const source: Source = this.#sources.get(node) ?? {
      nextSeq: 0,
      skewMs: -Infinity,
      isCurrent: false
    }
    // A daemon that has restarted counts from 0 again.
    if (seq < source.nextSeq && seq > 0) return
    const hasGap = seq > source.nextSeq
    source.nextSeq = seq + 1
    source.skewMs = Math.max(source.skewMs, reply.nowMs - nowMs)
    source.isCurrent ||= state !== 'lines'
    this.#sources.set(node, source)
    if (state === 'refused' || state === 'failed') this.refusals.set(node, reply.message)
    else this.refusals.delete(node)
    const offsetMs = Math.abs(source.skewMs) < skewMinMs ? 0 : source.skewMs
    const timed = lines.map(({ atMs: ownMs, release, text: bytes }) => {
      const text = toText(bytes)
      const process = source.cutProcess ?? processOfLine(text)
      source.cutProcess = bytes.byteLength === logLineBytesMax ? process : undefined
      return { node, atMs: Math.max(0, Math.min(nowMs, ownMs - offsetMs)), release, process, text }
    })
    if (hasGap || skippedBytes > 0) {
      const missingBytes = hasGap ? 0 : skippedBytes
      const atMs = timed[0]?.atMs ?? nowMs
      this.#lines.push({ node, atMs, release: '', process: '', text: '', missingBytes })
    }
    this.#lines.push(...timed.filter(({ process }) => process === (this.#only ?? process)))
  }

  /** Drops all but the last lines of each node. A node that has that many has left none out. */
  keepLast(count: number): void {
    const counts = new Map<string, number>()
    const isKept = ({ node }: MergedLine): boolean => {
      counts.set(node, (counts.get(node) ?? 0) + 1)
      return (counts.get(node) ?? 0) <= count
    }
    this.#lines = this.#lines.toReversed().filter(isKept).toReversed()
  }

  hasHeard(node: string): boolean {
    return this.#sources.has(node)
  }

  /** Whether the node has sent all its earlier lines, or refused. */
  isCurrent(node: string): boolean {
    return this.#sources.get(node)?.isCurrent ?? false
  }

  /** Removes and returns the lines up to that time. */
  take(untilMs: number): readonly MergedLine[] {
    const due = this.#lines.filter(({ atMs }) => atMs <= untilMs)
    this.#lines = this.#lines.filter(({ atMs }) => atMs > untilMs)
    return due.toSorted((a, b) => a.atMs - b.atMs)
  }
}
