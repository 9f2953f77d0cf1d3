// The rule: on Bare, an adapter gives the result that Node's own function gives.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { brotliCompressSync, constants } from 'node:zlib'
import test from 'brittle'
import { buildSync } from 'esbuild'
import * as fc from 'fast-check'
import { prose } from '../../../support/core/artifact/trees.ts'
import { bareProject, runScript, skipWithoutBare } from '../../../support/library/bare.ts'
import { socketTimeout } from '../../../support/library/subscription-helpers.ts'
import { distPath, repoRoot } from '../../../support/paths.ts'

const seed = Number(process.env['TEST_SEED'] ?? 1)

const sample = <T>(arbitrary: fc.Arbitrary<T>, numRuns: number): Promise<T[]> =>
  fc.sample(arbitrary, { seed, numRuns })

/** Makes `adapter` available as `./adapter.cjs`. */
function bundleInto(project: string, adapter: string): void {
  const files = ['brotli_dec_wasm.js', 'brotli_dec_wasm_bg.wasm'].map(
    (file) => `brotli-dec-wasm/pkg/${file}`
  )
  const { outputFiles } = buildSync({
    entryPoints: [distPath(`lib/library/bare/${adapter}.js`)],
    bundle: true,
    format: 'cjs',
    loader: { '.wasm': 'binary' },
    external: ['b4a', 'bare-zlib'],
    inject: [distPath('lib/library/bare/text-decoder.js')],
    define: { 'import.meta.url': '""' },
    banner: { js: 'class TextEncoder { encodeInto() {} }' },
    alias: {
      'node:zlib': 'bare-zlib',
      ...Object.fromEntries(files.map((file) => [file, join(repoRoot, 'node_modules', file)]))
    },
    platform: 'node',
    write: false
  })
  writeFileSync(join(project, 'adapter.cjs'), outputFiles[0]!.contents)
}

test('TextDecoder decodes and refuses the same bytes', socketTimeout, async (t) => {
  if (skipWithoutBare(t)) return
  const project = await bareProject(t)
  bundleInto(project, 'text-decoder')
  const byte = fc.constantFrom(
    0,
    0x41,
    0x80,
    0xa0,
    0xbb,
    0xbf,
    0xc3,
    0xd8,
    0xdc,
    0xed,
    0xef,
    0xf0,
    0xfe,
    0xff
  )
  const text = fc.tuple(fc.string({ unit: 'binary' }), fc.constantFrom('utf8', 'utf16le'))
  const valid = text.map(([value, encoding]) => [...Buffer.from(`\uFEFF${value}`, encoding)])
  const inputs = await sample(fc.oneof(fc.array(byte, { maxLength: 8 }), valid), 500)
  const source = `const Decoder = globalThis.Bare ? require('./adapter.cjs').TextDecoder : TextDecoder
    for (const bytes of ${JSON.stringify(inputs)})
      for (const encoding of ['utf-8', 'utf-16le', 'utf-16be'])
        try { console.log(encodeURIComponent(new Decoder(encoding, { fatal: true }).decode(Uint8Array.from(bytes))) + '.') }
        catch (error) { console.log(error.name) }`
  const onNode = await runScript(project, source, process.execPath)
  t.is(onNode.lines.length, 1_500)
  t.alike(await runScript(project, source), onNode)
})

test('brotli decodes and refuses the same streams', socketTimeout, async (t) => {
  if (skipWithoutBare(t)) return
  const project = await bareProject(t, 'b4a', 'bare-zlib')
  bundleInto(project, 'zlib')
  const cases = await sample(
    fc.record({
      size: fc.constantFrom(1, 1_000, 262_144, 262_145, 524_288, 1_500_000),
      isRepetitive: fc.boolean(),
      bits: fc.constantFrom(20, 24, 25, 26),
      damage: fc.constantFrom('none', 'none', 'cut', 'flipped', 'too-long', 'trailing'),
      at: fc.nat()
    }),
    40
  )
  const intact: string[] = []
  const inputs = cases.map(({ size, isRepetitive, bits, damage, at }) => {
    const params = {
      [constants.BROTLI_PARAM_QUALITY]: 4,
      [constants.BROTLI_PARAM_LGWIN]: bits,
      [constants.BROTLI_PARAM_LARGE_WINDOW]: bits > 24 ? 1 : 0
    }
    const raw = isRepetitive ? Buffer.alloc(size) : prose(size, at)
    intact.push(`${size}:${raw.reduce((sum, byte) => (sum * 31 + byte) | 0, 0)}`)
    let packed = brotliCompressSync(raw, { params })
    if (damage === 'cut') packed = packed.subarray(0, at % packed.length)
    if (damage === 'flipped') packed[at % packed.length]! ^= 0x10
    if (damage === 'trailing') packed = Buffer.concat([packed, Buffer.of(1, 2)])
    return [packed.toString('base64'), damage === 'too-long' ? Math.max(1, size - 1) : size]
  })
  const source = `const zlib = require(globalThis.Bare ? './adapter.cjs' : 'node:zlib')
    const params = { [${constants.BROTLI_DECODER_PARAM_LARGE_WINDOW}]: true }
    const digest = (bytes) => bytes.length + ':' + bytes.reduce((sum, byte) => (sum * 31 + byte) | 0, 0)
    async function streamed(packed) {
      const decoder = zlib.createBrotliDecompress({ params })
      decoder.on('error', () => {})
      const pieces = []
      const half = packed.length >> 1
      decoder.write(packed.subarray(0, half), () => decoder.write(packed.subarray(half), () => decoder.end()))
      for await (const piece of decoder) pieces.push(Buffer.from(piece))
      return digest(Buffer.concat(pieces))
    }
    async function main() {
      for (const [text, maxOutputLength] of ${JSON.stringify(inputs)}) {
        const packed = Buffer.from(text, 'base64')
        console.log(await new Promise((resolve) => zlib.brotliDecompress(packed, { params, maxOutputLength },
          (error, raw) => resolve(error ? 'refused' : digest(raw)))), await streamed(packed).catch(() => 'refused'))
      }
    }
    main()`
  const onNode = await runScript(project, source, process.execPath)
  t.is(onNode.lines.length, cases.length)
  t.ok(onNode.lines.some((line) => line.startsWith('refused')))
  const { lines, stderr } = await runScript(project, source)
  t.is(lines.length, cases.length, stderr)
  // Only Node's decoder refuses a changed padding bit, which has no effect on the content.
  const differing = cases.filter(({ damage }, index) => {
    const isIntact = lines[index] === `${intact[index]} ${intact[index]}`
    return lines[index] !== onNode.lines[index] && !(damage === 'flipped' && isIntact)
  })
  t.alike(differing, [])
})
