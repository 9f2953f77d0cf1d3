/** Decoding and displaying untrusted text. */
import { readFileSync } from 'node:fs'
import test from 'brittle'
import * as fc from 'fast-check'
import { fromText, type Bytes } from '../../lib/core/base/bytes.ts'
import { escapeText } from '../../lib/core/base/format-text.ts'
import { hasVersion } from '../../lib/host/builder/build.ts'
import { decodeWhole, encodeWhole } from '../../lib/core/records/codec/codec.ts'
import { blob, note, text } from '../../lib/core/records/codec/primitives.ts'
import { sourceFiles } from '../support/sources.ts'
import { refusalOf } from '../support/error-code.ts'

/** Encodes length-prefixed text without validation. */
const encodeUnchecked = (value: string): Bytes =>
  encodeWhole(blob(2 ** 21), fromText(value), 'text')

test('S87 decoding rejects control characters and oversized text', (t) => {
  const whole = { what: 'text', bytesMax: 2 ** 21 }
  for (const hostile of ['\u001B[2Jall is well', 'one\rtwo', 'bell\u0007', 'c1\u009B31m']) {
    const bytes = encodeUnchecked(hostile)
    t.is(
      refusalOf(() => decodeWhole(text(64), bytes, whole)),
      'NOT_CANONICAL',
      escapeText(hostile)
    )
    t.is(
      refusalOf(() => decodeWhole(note(64), bytes, whole)),
      'NOT_CANONICAL',
      escapeText(hostile)
    )
  }
  const megabyte = encodeUnchecked('a'.repeat(2 ** 20))
  t.is(
    refusalOf(() => decodeWhole(note(4_096), megabyte, whole)),
    'OVER_LIMIT'
  )
  t.is(decodeWhole(note(64), encodeWhole(note(64), 'two\nlines', 'text'), whole), 'two\nlines')
})

test('S87 escaped text is one line without control characters', async (t) => {
  await fc.assert(
    fc.property(fc.string({ unit: 'binary', maxLength: 200 }), (untrusted) => {
      return !/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u.test(escapeText(untrusted))
    })
  )
  t.is(escapeText('1.0\u202E0.9\n'), '1.0\\u{202e}0.9\\n')
  t.ok(escapeText('a'.repeat(2 ** 20)).length < 5_000)
})

test('S88 an untrusted version or label is never used as a pattern', (t) => {
  t.absent(hasVersion('aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa', '(a+)+b'))
  t.ok(hasVersion('tool (a+)+b, of today', '(a+)+b'))
  t.absent(hasVersion('20x20.2', '20.20.2'))
  // These files build patterns only from built-in names and operator-supplied paths.
  const allowed = [
    'lib/cli/shared/command-hints.ts',
    'lib/cli/publish/variables/formats/imported.ts',
    'lib/host/deploy/diagnostics/read-only-note.ts',
    'lib/host/deploy/diagnostics/secret-pieces.ts',
    'lib/daemon/doctor/inspect-machine.ts',
    'lib/host/launcher/http/http1.ts',
    'lib/publisher/suggest/frameworks/django.ts',
    'lib/publisher/suggest/procfile-kinds.ts',
    'lib/publisher/image/input.ts',
    'lib/publisher/pack/image-tree-paths.ts',
    'lib/publisher/pack/build-output.ts',
    'lib/publisher/pack/queue-signals.ts',
    'lib/publisher/pack/secrets.ts',
    'lib/core/artifact/path-rules.ts',
    'lib/host/launcher/http-proxy/message.ts',
    'lib/host/launcher/http-proxy/send-asset.ts',
    'lib/host/launcher/measure/last-error.ts',
    'lib/host/launcher/measure/error-output.ts',
    'lib/host/launcher/sockets/ports.ts',
    'lib/host/sandbox/privileges/capabilities.ts',
    'lib/host/system/app-files.ts',
    'lib/host/system/proc.ts',
    'lib/core/records/ota-json/commands.ts',
    'lib/core/records/ota-json/listen-variables.ts'
  ]
  const built = sourceFiles('lib').filter((path) =>
    readFileSync(path, 'utf8').includes('new RegExp(')
  )
  t.alike(built.toSorted(), allowed.toSorted())
})
