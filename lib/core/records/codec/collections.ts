/** Codecs for optional values, lists and extension fields. */
import { compare, concat, type Bytes } from '../../base/bytes.ts'
import type { Code } from '../../base/error-codes.ts'
import { type Codec, encodeWhole, refine } from './codec.ts'
import type { Reader } from './reader.ts'
import { blob, u8 } from './primitives.ts'
import type { Writer } from './writer.ts'

/** A nullable value, prefixed with a presence byte. */
export function opt<T>(codec: Codec<T>): Codec<T | null> {
  return {
    write(writer, value) {
      writer.u8(value === null ? 0 : 1)
      if (value !== null) codec.write(writer, value)
    },
    read(reader) {
      const first = reader.u8()
      if (first > 1) reader.fail('NOT_CANONICAL', `need 0 or 1 before an optional, have ${first}`)
      return first === 0 ? null : codec.read(reader)
    }
  }
}

/**
 * A set of up to `max` entries, sorted by their encoding. Duplicates fail with the code `repeated`.
 */
export function list<T>(
  max: number,
  codec: Codec<T>,
  repeated: Code = 'NOT_CANONICAL'
): Codec<readonly T[]> {
  return {
    write(writer, values) {
      checkCount(writer, values.length, max)
      writer.uint(values.length)
      const start = writer.size
      let isAscending = true
      let last: Bytes | null = null
      for (const value of values) {
        const from = writer.size
        codec.write(writer, value)
        const part = writer.since(from)
        isAscending &&= last === null || compare(last, part) < 0
        last = part
      }
      if (isAscending) return
      writer.truncate(start)
      writeSorted(writer, values, codec, repeated)
    },
    read(reader) {
      const values: T[] = []
      let last: Bytes | null = null
      readEach(reader, readCount(reader, max), () => {
        const start = reader.offset
        values.push(codec.read(reader))
        const part = reader.since(start)
        const order = last === null ? -1 : compare(last, part)
        if (order === 0) reader.fail(repeated, 'list entry repeated')
        if (order > 0) reader.fail('NOT_CANONICAL', 'list not sorted')
        last = part
      })
      return values
    }
  }
}

function writeSorted<T>(
  writer: Writer,
  values: readonly T[],
  codec: Codec<T>,
  repeated: Code
): void {
  const parts = values.map((value) => encodeWhole(codec, value, writer.what)).toSorted(compare)
  let last: Bytes | null = null
  for (const part of parts) {
    if (last !== null && compare(last, part) === 0) writer.fail(repeated, 'list entry repeated')
    writer.raw(part)
    last = part
  }
}

/** 0 to `max` entries in the order given. */
export function inOrder<T>(max: number, codec: Codec<T>): Codec<readonly T[]> {
  return {
    write(writer, values) {
      checkCount(writer, values.length, max)
      writer.uint(values.length)
      for (const value of values) codec.write(writer, value)
    },
    read(reader) {
      const values: T[] = []
      readEach(reader, readCount(reader, max), () => values.push(codec.read(reader)))
      return values
    }
  }
}

/** Exactly `count` entries in the order given, without a count. */
export function times<T>(count: number, codec: Codec<T>): Codec<readonly T[]> {
  return {
    write(writer, values) {
      if (values.length !== count) {
        writer.fail('NOT_CANONICAL', `need ${count} entries, have ${values.length}`)
      }
      for (const value of values) codec.write(writer, value)
    },
    read(reader) {
      const values: T[] = []
      readEach(reader, count, () => values.push(codec.read(reader)))
      return values
    }
  }
}

/** An extension field: tag ≥ 128 is kept and ignored, below 128 it is critical. */
export interface Ext {
  readonly tag: number
  readonly bytes: Bytes
}

/** The size limit of one extension. */
export const partBytes = 1_024

export const extensionsMax = 16

const extensions = list<Ext>(extensionsMax, {
  write(writer, { tag, bytes }) {
    u8.write(writer, tag)
    blob(partBytes).write(writer, bytes)
  },
  read: (reader) => ({ tag: reader.u8(), bytes: blob(partBytes).read(reader) })
})

/** The last field of an authority body and of an invite: at most 16, one per tag. */
export const ext = refine(extensions, (values, fail) => {
  if (values.length < 2) return
  const tags = new Set(values.map(({ tag }) => tag))
  if (tags.size < values.length) fail('NOT_CANONICAL', 'duplicate extension tag')
})

/** Stores a value that is too large for one extension in several. It needs a tag for each part. */
export function splitExtension(tags: readonly number[], whole: Bytes): readonly Ext[] {
  return tags
    .map((tag, index) => ({ tag, bytes: whole.slice(index * partBytes, (index + 1) * partBytes) }))
    .filter(({ bytes }) => bytes.byteLength > 0)
}

export function joinExtension(tags: readonly number[], parts: readonly Ext[]): Bytes {
  return concat(tags.flatMap((tag) => parts.find((part) => part.tag === tag)?.bytes ?? []))
}

/** Whether a reader that does not know these tags must not act on the record. */
export function isCritical(extensionFields: readonly Ext[]): boolean {
  return extensionFields.some(({ tag }) => tag < 128)
}

/** Reads a count and checks it against `max` before anything is allocated. */
function readCount(reader: Reader, max: number): number {
  const count = reader.uint()
  checkCount(reader, count, max)
  return count
}

function checkCount(stream: Reader | Writer, count: number, max: number): void {
  if (count > max) stream.fail('OVER_LIMIT', `at most ${max} entries, have ${count}`)
}

function readEach(reader: Reader, count: number, read: () => unknown): void {
  for (let index = 0; index < count; index++) {
    reader.enter(index)
    read()
    reader.leave()
  }
}
