/**
 * Hides the app's variables in output that leaves the server. The daemon does so when it reads the
 * output, because the launcher that writes it may be older, and the local log stays unchanged.
 */
import { randomBytes } from 'node:crypto'
import { dirname, join } from 'node:path'
import { fromText, toHex, toText, type Bytes } from '../../../core/base/bytes.ts'
import { attempt, isOtaError, orNull } from '../../../core/base/errors.ts'
import type { Clock, Disk } from '../../../core/base/ports.ts'
import { DAY, KIB } from '../../../core/base/units.ts'
import { decodeFailureReport, type ReportedFailure } from '../../../core/records/failure-report.ts'
import * as json from '../../../core/records/json-format.ts'
import { prefixBytesMax, prefixOfLine } from '../../../core/records/ota-json/process-names.ts'
import { hash128 } from '../../../core/trust/hash.ts'
import type { Failure } from './failure-store.ts'
import { readLogEnds, sentLogFiles, type LogMask } from './log-tail.ts'
import {
  cutSecret,
  edgeBytes,
  fingerprintFormat,
  fingerprintsOf,
  flagsOf,
  maskedText,
  SecretFinder,
  unfinishedSecret,
  type ByteRange,
  type Fingerprint
} from './secret-finder.ts'
import { secretPieces } from './secret-pieces.ts'

const newline = 0x0a

interface Stream {
  /** One instance's output, without prefixes. */
  readonly bytes: Buffer
  /** Where its parts are in the log. */
  readonly parts: readonly ByteRange[]
}

function streamsOf(log: Buffer): readonly Stream[] {
  if (!log.includes(' | ')) return [{ bytes: log, parts: [{ start: 0, end: log.length }] }]
  const byPrefix = new Map<string, { start: number; end: number }[]>()
  for (let start = 0, end = 0; start < log.length; start = end) {
    end = log.indexOf(newline, start) + 1 || log.length
    const prefix = prefixOfLine(
      log.toString('latin1', start, Math.min(end, start + prefixBytesMax))
    )
    const parts = byPrefix.getOrInsert(prefix, [])
    const last = parts.at(-1)
    if (last?.end === start + prefix.length) last.end = end
    else parts.push({ start: start + prefix.length, end })
  }
  return Array.from(byPrefix.values(), (parts) => ({
    bytes: Buffer.concat(parts.map(({ start, end }) => log.subarray(start, end))),
    parts
  }))
}

/** Searches each stream, and returns the places in the log. No range covers a prefix. */
function findInStreams(
  log: Buffer,
  find: (stream: Buffer) => readonly ByteRange[]
): readonly ByteRange[] {
  return streamsOf(log).flatMap(({ bytes, parts }) => {
    const flags = flagsOf(bytes.length, find(bytes))
    const ranges: ByteRange[] = []
    let offset = 0
    for (const { start, end } of parts) {
      for (let at = start; at < end; at++, offset++) {
        if (flags[offset] !== 1) continue
        const earlier = ranges.at(-1)?.end === at ? ranges.pop() : undefined
        ranges.push({ start: earlier?.start ?? at, end: at + 1 })
      }
    }
    return ranges
  })
}

/** A process that has a replaced value has ended by then. */
const retirementMs = DAY
/** A failure's output of this length may be only the end of what was printed. */
const cutOutputLength = 500
const regressionFile = 'daemon/regression'
const failureFiles = ['daemon/failures.json', regressionFile]
/** Room for prefixes, and for the lines of other processes, between the lines of a secret. */
const interleavedBytes = 16 * KIB

const withheldNote =
  'upswell: earlier output is not sent, because it may contain values that this node no longer knows; "ota-node logs" on the server shows it'

const secretFormat = json.struct({
  fingerprints: json.array(fingerprintFormat),
  /** Since when it has been neither in use nor found in output; null while it is in use. */
  unusedMs: json.nullable(json.number)
})
const fileFormat = json.struct({
  v: json.oneOf(1),
  key: json.converted(json.matching(/^[0-9a-f]{64}$/), (hex) => Buffer.from(hex, 'hex'), toHex),
  /** By a keyed hash of the variable. */
  secrets: json.record(secretFormat),
  /** The output from before this file existed: the ends of the log files, and the failures' times. */
  earlierLogs: json.array(json.struct({ size: json.count, hash: json.string })),
  earlierFailures: json.array(json.number)
})
type Stored = Omit<json.Infer<typeof fileFormat>, 'key'> & { readonly key: Buffer<ArrayBuffer> }

export interface NamedValue {
  readonly name: string
  readonly value: string
}

export interface OutputMaskDeps {
  readonly clock: Pick<Clock, 'wallMs'>
  readonly disk: Disk
  readonly home: string
}

/**
 * Keeps keyed hashes of the values in `daemon/masked.json`. Those of a replaced value stay only as
 * long as stored output contains it, so the file tells no more than the rest of the home.
 */
export class OutputMask implements LogMask {
  readonly #deps: OutputMaskDeps
  readonly #path: string
  #stored: Stored = {
    v: 1,
    key: Buffer.from(randomBytes(32)),
    secrets: {},
    earlierLogs: [],
    earlierFailures: []
  }
  #savedText = ''
  #finder: SecretFinder | null = null
  #inUse: readonly Buffer[] = []
  /** By id, the pieces of the values that this daemon has seen. Of others it has only the hashes. */
  readonly #seen = new Map<string, readonly Buffer[]>()

  constructor(deps: OutputMaskDeps) {
    this.#deps = deps
    this.#path = join(deps.home, 'daemon', 'masked.json')
  }

  get reach(): number {
    const { reach } = this.#currentFinder()
    return reach === 0 ? 0 : reach + interleavedBytes
  }

  get withheld(): LogMask['withheld'] {
    return { ends: this.#stored.earlierLogs, note: withheldNote }
  }

  /** Without the file, nothing is known of earlier values, so existing output is never sent. */
  async load(earlier: {
    readonly mayHoldSecrets: boolean
    readonly failures: readonly Pick<Failure, 'atMs'>[]
  }): Promise<void> {
    const bytes = await orNull(() => this.#deps.disk.read(this.#path))
    const stored = bytes && json.parseOr(fileFormat, toText(bytes), () => null)
    if (bytes !== null && stored !== null) {
      this.#stored = stored
      this.#savedText = toText(bytes)
    } else if (earlier.mayHoldSecrets || bytes !== null) {
      const { disk, home } = this.#deps
      const earlierLogs = await readLogEnds(disk, home)
      const report = await orNull(() => disk.read(join(home, regressionFile)))
      const regressions = (report && orNull(() => decodeFailureReport(report).failures)) ?? []
      const earlierFailures = [...earlier.failures, ...regressions].map(({ atMs }) => atMs)
      this.#stored = { ...this.#stored, earlierLogs, earlierFailures }
    }
    this.#finder = null
  }

  /** Hides the values from now on. `update` stores them. Returns their ids. */
  add(variables: readonly NamedValue[]): ReadonlySet<string> {
    const { key } = this.#stored
    const secrets = { ...this.#stored.secrets }
    const ids = new Set<string>()
    for (const { name, value } of variables) {
      const id = toHex(hash128([fromText(`${name}=${value}`)], key).subarray(0, 8))
      const pieces = secretPieces(name, value)
      this.#seen.set(
        id,
        pieces.map(({ text }) => Buffer.from(text))
      )
      const fingerprints =
        secrets[id]?.fingerprints ?? pieces.flatMap((piece) => fingerprintsOf(piece, key))
      if (fingerprints.length > 0) secrets[id] = { fingerprints, unusedMs: null }
      ids.add(id)
    }
    this.#stored = { ...this.#stored, secrets }
    this.#finder = null
    return ids
  }

  /** Takes all values that a process has or may get, and forgets those that need no more hiding. */
  async update(inUse: readonly NamedValue[]): Promise<void> {
    const ids = this.add(inUse)
    this.#inUse = [...ids].flatMap((id) => this.#seen.get(id) ?? [])
    const nowMs = this.#deps.clock.wallMs()
    const isDue = (unusedMs: number | null): boolean =>
      unusedMs !== null && nowMs - unusedMs >= retirementMs
    const due = Object.values(this.#stored.secrets).filter(({ unusedMs }) => isDue(unusedMs))
    const forgotten = new Set(await this.#absentFromOutput(due))
    const kept = Object.entries(this.#stored.secrets).flatMap(([id, secret]) => {
      if (forgotten.has(secret)) return []
      const isRenewed = !ids.has(id) && (secret.unusedMs === null || isDue(secret.unusedMs))
      return [[id, isRenewed ? { ...secret, unusedMs: nowMs } : secret] as const]
    })
    this.#stored = { ...this.#stored, secrets: Object.fromEntries(kept) }
    for (const id of this.#seen.keys()) if (!(id in this.#stored.secrets)) this.#seen.delete(id)
    this.#finder = null
    await this.#save()
  }

  /** The secrets in `bytes`, which end where the app's output ends for now. */
  find(bytes: Buffer): readonly ByteRange[] {
    if (this.reach === 0) return []
    return findInStreams(bytes, (stream) => [
      ...this.#currentFinder().find(stream),
      ...unfinishedSecret(stream, this.#inUse)
    ])
  }

  /** For a complete text, such as a message. */
  readonly hide = (text: string): string => {
    const bytes = Buffer.from(text)
    return maskedText(bytes, flagsOf(bytes.length, this.#currentFinder().find(bytes)))
  }

  hideInFailure(failure: Failure): Failure {
    const { atMs, message, probe, output, fault } = failure
    const hidden = {
      ...failure,
      message: this.hide(message),
      ...(fault && {
        fault: { ...fault, text: this.hide(fault.text), remedy: this.hide(fault.remedy) }
      })
    }
    if (!this.#stored.earlierFailures.includes(atMs))
      return { ...hidden, probe: probe && this.hide(probe), output: this.#hideInTail(output) }
    return { ...hidden, probe: null, output: output === '' && probe === null ? '' : withheldNote }
  }

  /** For a regression in traffic. The name of a route can have a token in its path. */
  hideInReport(failure: ReportedFailure): ReportedFailure {
    const { atMs, message, probe, routes, output } = failure
    const isEarlier = output !== '' && this.#stored.earlierFailures.includes(atMs)
    return {
      ...failure,
      message: this.hide(message),
      probe: probe && this.hide(probe),
      routes: routes.map((route) => ({ ...route, name: this.hide(route.name) })),
      output: isEarlier ? withheldNote : this.#hideInTail(output)
    }
  }

  /** A tail can begin with an end of a secret that is too short to recognise. */
  #hideInTail(output: string): string {
    const bytes = Buffer.from(output)
    const mayBeCut = bytes.length >= cutOutputLength && this.reach > 0
    const cut = mayBeCut ? this.#cutSecret(bytes) : []
    return maskedText(bytes, flagsOf(bytes.length, [...cut, ...this.find(bytes)]))
  }

  /** Without the values themselves, the first words cannot be told from such an end. */
  #cutSecret(bytes: Buffer): readonly ByteRange[] {
    const seen = [...this.#seen.values()].flat()
    const found = findInStreams(bytes, (stream) => cutSecret(stream, seen))
    if (Object.keys(this.#stored.secrets).every((id) => this.#seen.has(id))) return found
    const rest = bytes.subarray(edgeBytes - 1).findIndex((byte) => byte <= 0x20)
    return [...found, { start: 0, end: edgeBytes - 1 + Math.max(0, rest) }]
  }

  #currentFinder(): SecretFinder {
    const { secrets, key } = this.#stored
    const all = (): ReturnType<typeof fingerprintsOf> =>
      Object.values(secrets).flatMap(({ fingerprints }) => fingerprints)
    return (this.#finder ??= new SecretFinder(all(), key))
  }

  /** None if a file cannot be read. */
  async #absentFromOutput<T extends Stored['secrets'][string]>(
    secrets: readonly T[]
  ): Promise<readonly T[]> {
    if (secrets.length === 0) return []
    const { disk, home } = this.#deps
    const finder = new SecretFinder(
      secrets.flatMap(({ fingerprints }) => fingerprints),
      this.#stored.key
    )
    const found = new Set<Fingerprint>()
    for (const names of [...(await sentLogFiles(disk, home)), failureFiles]) {
      const files: Bytes[] = []
      for (const name of names) {
        const bytes = await attempt(() => disk.read(join(home, name)))
        if (isOtaError(bytes)) return []
        if (bytes !== null) files.push(bytes)
      }
      for (const { bytes } of streamsOf(Buffer.concat(files))) {
        for (const { print } of finder.find(bytes)) found.add(print)
      }
    }
    return secrets.filter(({ fingerprints }) => !fingerprints.some((print) => found.has(print)))
  }

  /** A full disk must not stop a node. The outdated file is then removed, as it lacks a value. */
  async #save(): Promise<void> {
    const { disk } = this.#deps
    const text = `${json.stringify(fileFormat, this.#stored)}\n`
    if (text === this.#savedText) return
    const result = await attempt(async () => {
      await disk.makeFolder(dirname(this.#path), 0o700)
      await disk.writeDurable(this.#path, fromText(text))
    })
    this.#savedText = isOtaError(result) ? '' : text
    if (isOtaError(result)) await orNull(() => disk.remove(this.#path))
  }
}
