/**
 * The format of the file `current`, the pointer that names a node's active release and its generation. A
 * generation is one folder of app state; each state migration creates a new one.
 */

import { assert } from '../base/assert.ts'
import { fromText, toText, type Bytes } from '../base/bytes.ts'
import { isOtaError, OtaError, orNull } from '../base/errors.ts'
import { crc32 } from './crc.ts'

/** A release id in z-base-32, as used in the node's files. */
export type ReleaseName = string

/** A release and the state generation it runs on. */
export interface Pair {
  readonly release: ReleaseName
  /** `<schema>-<n>`, `n` never used twice. */
  readonly gen: string
}

/**
 * The source of truth for what runs on a node, replaced atomically. `prev` is null after a first
 * install, and `prev.back` says how to roll back: `code` leaves the state as it is, `snapshot` migrates it
 * down, and `none` allows a rollback only with the loss of newer data.
 */
export interface Pointer extends Pair {
  readonly v: 1
  /** Rises by one with every write. */
  readonly seq: number
  /** The number of the upgrade that wrote the pointer. */
  readonly op: number
  readonly phase: 'trial' | 'committed'
  readonly prev: (Pair & { readonly back: 'code' | 'snapshot' | 'none' }) | null
}

const pointerBytesMax = 512

/** One line `<crc32> <json>\n`, below 512 bytes. */
export function encodePointer(pointer: Pointer): Bytes {
  const { v, seq, op, release, gen, phase, prev } = pointer
  const previous = prev === null ? null : { release: prev.release, gen: prev.gen, back: prev.back }
  const json = JSON.stringify({ v, seq, op, release, gen, phase, prev: previous })
  const bytes = fromText(`${crc32(fromText(json))} ${json}\n`)
  assert(bytes.byteLength < pointerBytesMax, 'a pointer fits 512 bytes')
  return bytes
}

/** Throws `JOURNAL_NEWER` for a higher `v`, and `JOURNAL_DAMAGED` for anything else invalid. */
export function decodePointer(bytes: Bytes): Pointer {
  const text = bytes.byteLength < pointerBytesMax ? toText(bytes) : ''
  const found = /^([0-9a-f]{8}) (\{.*\})\n$/.exec(text)
  const [, sum = '', json = ''] = found ?? []
  if (found === null || crc32(fromText(json)) !== sum) throw damaged()
  try {
    return checkPointer(JSON.parse(json))
  } catch (error) {
    if (isOtaError(error, 'JOURNAL_NEWER')) throw error
    throw damaged(error)
  }
}

/** Like `decodePointer`, but returns null for a missing or unreadable file. */
export function tryDecodePointer(bytes: Bytes | null): Pointer | null {
  return bytes && orNull(() => decodePointer(bytes))
}

/** Validates a parsed pointer. Throws `JOURNAL_NEWER` or `JOURNAL_DAMAGED`. */
export function checkPointer(value: unknown): Pointer {
  const fields = asRecord(value)
  const version = asCount(fields['v'])
  if (version > 1) {
    throw new OtaError('JOURNAL_NEWER', `unsupported pointer format ${version}, expected 1`)
  }
  const phase = fields['phase']
  if (version !== 1 || (phase !== 'trial' && phase !== 'committed')) throw invalid('pointer')
  const prev = fields['prev'] === null ? null : checkPrevious(fields['prev'])
  const { release, gen } = checkPair(fields)
  return { v: 1, seq: asCount(fields['seq']), op: asCount(fields['op']), release, gen, phase, prev }
}

/** Validates a parsed release and generation. Throws `JOURNAL_DAMAGED`. */
export function checkPair(value: unknown): Pair {
  const { release, gen } = asRecord(value)
  if (!isReleaseName(release) || typeof gen !== 'string' || !/^\d+-\d+$/.test(gen)) {
    throw invalid('pair')
  }
  return { release, gen }
}

/** 52 characters of z-base-32. Looser than `json.id`: the deployer never decodes a name. */
export const releaseNamePattern = /^[a-km-uw-z13-9]{52}$/

export function isReleaseName(value: unknown): value is ReleaseName {
  return typeof value === 'string' && releaseNamePattern.test(value)
}

/** A JSON object; throws `JOURNAL_DAMAGED`. */
function asRecord(value: unknown): Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw invalid('object')
  // Objects from JSON.parse have only string keys.
  return value as Readonly<Record<string, unknown>>
}

/** A non-negative integer; throws `JOURNAL_DAMAGED`. */
function asCount(value: unknown): number {
  if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < 0)
    throw invalid('number')
  return value
}

function checkPrevious(value: unknown): NonNullable<Pointer['prev']> {
  const { back } = asRecord(value)
  if (back !== 'code' && back !== 'snapshot' && back !== 'none') throw invalid('rollback mode')
  return { ...checkPair(value), back }
}

function damaged(cause?: unknown): OtaError {
  return new OtaError('JOURNAL_DAMAGED', 'the pointer "current" is damaged', { cause })
}

function invalid(subject: string): OtaError {
  return new OtaError('JOURNAL_DAMAGED', `the record has an invalid ${subject}`)
}
