// Tests hand-edited configs and plans: encodings, line endings and common mistakes.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'brittle'
import { fromText, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { parseDateTime } from '../../../../lib/host/system/date-time.ts'
import { formatConfigError, validateConfig } from '../../../../lib/host/config/read-config.ts'
import { planValues } from '../../../../lib/publisher/drafts/read-plan.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'

const asUtf16 = (text: string): Bytes => new Uint8Array(Buffer.from(`\ufeff${text}`, 'utf16le'))

test('a config is read in any common encoding, and errors suggest a fix', async (t) => {
  const file = join(await t.tmp(), 'ota-node.toml')
  const parse = async (bytes: Bytes, env = {}): Promise<string> => {
    await writeFile(file, bytes)
    const { loaded, errors } = await validateConfig({ file, named: true, env, flags: {} })
    const [error] = errors
    if (error !== undefined) return formatConfigError(error).replace(file, 'F')
    return `${loaded?.config.level} ${loaded?.config.channel}`
  }
  const text = 'level = "stage"\r\nchannel = "beta"\r\n'
  t.is(await parse(asUtf16(text)), 'stage beta')
  t.is(await parse(fromText(text.replaceAll('\n', ''))), 'stage beta')
  const peer = `10.0.0.2:4000#${'y'.repeat(52)}`
  const mistakes: readonly (readonly [text: string, message: string])[] = [
    [
      '\nlevel = \u201cstage\u201d',
      'F:2 is not valid TOML: invalid value; \u201c is a typographic quote: replace it with "'
    ],
    ['level = stage', 'F:1 is not valid TOML: invalid value; put strings in quotes: KEY = "VALUE"'],
    [
      '[policy]\nbuild = yes',
      'F:2 is not valid TOML: invalid value; write true or false in lower case'
    ],
    ['[limits]\nupload = 1,000', 'write a number as 1000000 or 1_000_000'],
    ['// shop\nlevel = "auto"', 'a comment begins with #'],
    ['level = "auto"\nlevel = "stage"', 'F:2 is not valid TOML: '],
    ['level = "auto\u200b"', 'got "auto<U+200B>"'],
    ['[policy]\njitter = "2 h"', 'a duration in quotes, such as "90s" or "10m", got "2 h"'],
    [
      '[policy]\nstrike = ["example.test"]',
      'policy.strike.0 (F:2): a destination must be tcp:HOST:PORT'
    ],
    ['[swarm]\npeers = ["10.0.0.2:4000"]', 'swarm.peers.0 (F:2): a peer must be HOST:PORT#KEY'],
    ['[app]\nlevel = "stage"', 'unknown key here: it belongs above the first [table]'],
    ['port = 1', 'port (F:1): unknown key here: it belongs to [swarm]'],
    ['[mirrors]\nurls = ["ftp://me:secret@a.example/m"]', 'mirrors.urls.0 (F:2): '],
    ['[swarm]\nbootstrap = ["none"]', 'swarm.bootstrap.0 (F:2): an address must be HOST:PORT'],
    ['[swarm]\nhost = "127.0.0.1 "', 'the value is empty, or starts or ends with a space'],
    [`[swarm]\npeers = ["${peer}"]`, 'auto stable']
  ]
  for (const [input, expected] of mistakes) {
    const message = await parse(fromText(input))
    t.ok(message.includes(expected), message)
    t.absent(message.includes('secret'))
  }
  const env = { OTA_NODE_SWARM_PEERS: `${peer}, ${peer}`, OTA_NODE_MIRRORS_URLS: '' }
  t.is(await parse(fromText(''), env), 'auto stable', 'a list may have spaces or be empty')
})

function read(bytes: Bytes, path: string): string {
  try {
    const value = planValues(bytes, path)
    const { policy } = readPolicyFile(value, { nodes: 300 }, undefined, () => null)
    return `${policy.plan.stages.length} stages`
  } catch (error) {
    if (isOtaError(error, 'POLICY_INVALID')) return `${error.message} | ${error.hint}`
    throw error
  }
}

test('a plan is read in any common encoding, and ambiguous input is rejected', (t) => {
  const plan = '{ "policy": 1,\n "plan": "short" }'
  t.is(read(asUtf16(plan), 'p.json'), '5 stages')
  t.is(read(asUtf16('policy = 1\r\nplan = "short"'), 'P.TOML'), '5 stages')
  t.is(read(fromText(`// mine\n${plan}`), 'p.json'), '5 stages')
  const mistakes: readonly (readonly [text: string, message: string])[] = [
    ['{ "plan": "short",\n "plan": "urgent" }', 'p.json, line 2, column 2: duplicate key "plan"'],
    ['{ "plan": "Short" }', 'policy plan: must be one of auto, standard, short, '],
    ['{ "plan": "Short" }', ', not "Short"'],
    ['{ "start": 1795284000 }', 'policy start: 1795284000 is too small for unix ms'],
    ['{ "channel": "Stable" }', 'policy channel: must be lower-case letters, digits']
  ]
  for (const [input, expected] of mistakes) {
    const message = read(fromText(input), 'p.json')
    t.ok(message.includes(expected), message)
  }
  t.ok(
    read(fromText('plan = short'), 'p.toml').startsWith(
      'p.toml, line 1, column 8: is not valid TOML'
    )
  )
})

test('dates must be valid and default to the local time zone', async (t) => {
  t.is(parseDateTime('2026-11-21', 'it', 0), new Date(2026, 10, 21).getTime())
  t.is(parseDateTime('2026-11-21 18:00', 'it', 0), new Date(2026, 10, 21, 18).getTime())
  t.is(parseDateTime('2026-11-21 18:00:00 +01:00', 'it', 0), Date.UTC(2026, 10, 21, 17))
  for (const text of ['2026-02-30', '2026-02-30T10:00Z', '21.11.2026', '2026-11-21 6pm']) {
    await t.exception(() => parseDateTime(text, 'it', 0), /it must be a time, got/, text)
  }
})
