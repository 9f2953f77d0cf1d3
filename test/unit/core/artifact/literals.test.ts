/** Tests the readers of a patch's literal stream. */
import test from 'brittle'
import { concat, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { KIB, MIB } from '../../../../lib/core/base/units.ts'
import {
  uncompressedLiterals,
  StreamedLiterals
} from '../../../../lib/core/artifact/patch/apply-window.ts'
import { packStream } from '../../../../lib/core/artifact/patch/stream-compression.ts'
import { noise } from '../../../support/core/artifact/trees.ts'
import { codeOf } from '../../../support/error-code.ts'

const raw = concat([noise(300 * KIB, 3), new Uint8Array(2 * MIB), noise(300 * KIB, 4)])

async function readAll(literals: StreamedLiterals, size: number): Promise<Bytes> {
  const parts: Bytes[] = []
  for (let left = size; left > 0;) {
    const part = (await literals.next(Math.min(left, 100_003))).slice()
    parts.push(part)
    left -= part.byteLength
  }
  await literals.end()
  return concat(parts)
}

test('long literals are decompressed incrementally and must match the declared length', async (t) => {
  const { desc, bytes } = await packStream(raw)
  t.is(desc.codec, 1)
  const readSizes: number[] = []
  const read = async (at: number, size: number): Promise<Bytes> => {
    readSizes.push(size)
    return await Promise.resolve(bytes.subarray(at, at + size))
  }
  t.alike(await readAll(new StreamedLiterals(read, desc), raw.byteLength), raw)
  t.ok(Math.max(...readSizes) <= 256 * KIB, 'compressed bytes are also read incrementally')
  for (const rawSize of [raw.byteLength - 1, raw.byteLength + 1]) {
    const wrong = new StreamedLiterals(read, { ...desc, rawSize })
    t.is(await codeOf(readAll(wrong, rawSize)), 'PATCH_FAILED')
    wrong.close()
  }
  const readCorrupted = async (at: number, size: number): Promise<Bytes> =>
    (await read(at, size)).map((byte) => byte ^ 0x55)
  // `early` fails before its first read, as happens when a window starts with copies.
  const early = new StreamedLiterals(readCorrupted, desc)
  t.is(
    await codeOf(readAll(new StreamedLiterals(readCorrupted, desc), raw.byteLength)),
    'PATCH_FAILED'
  )
  t.is(await codeOf(readAll(early, raw.byteLength)), 'PATCH_FAILED')
})

const readTimingOut = async (): Promise<Bytes> =>
  await Promise.reject(new OtaError('TIMEOUT', 'nobody gives the block'))

test('read errors keep their original code', async (t) => {
  const { desc } = await packStream(raw)
  const early = new StreamedLiterals(readTimingOut, desc)
  t.is(await codeOf(readAll(new StreamedLiterals(readTimingOut, desc), raw.byteLength)), 'TIMEOUT')
  t.is(await codeOf(readAll(early, raw.byteLength)), 'TIMEOUT', 'even before the first read')
})

test('uncompressed literals are read in place', async (t) => {
  const read = async (at: number, size: number): Promise<Bytes> =>
    await Promise.resolve(raw.subarray(at, at + size))
  const plain = uncompressedLiterals(read, 1_000)
  t.alike(await plain.next(700), raw.subarray(0, 700))
  t.is(await codeOf(plain.end()), 'PATCH_FAILED')
  t.alike(await plain.next(700), raw.subarray(700, 1_000))
  await plain.end()
  t.is(await codeOf(Promise.resolve(plain.next(1))), 'PATCH_FAILED')
})
