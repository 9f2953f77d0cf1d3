// What is normalised while packing passes the checks of b684761.
import test from 'brittle'
import { viewInput } from '../../../lib/core/artifact/input-view.ts'
import { encodeManifest, type decodeManifest } from '../../../lib/core/artifact/manifest.ts'
import { packTree } from '../../../lib/core/artifact/pack.ts'
import { isLowerVersion } from '../../../lib/core/base/version-order.ts'
import { parseEnvFile } from '../../../lib/host/config/env-file.ts'
import type { decodeOtaJson } from '../../../lib/core/records/ota-json/decode.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { seedFor } from '../../support/publisher/simulation.ts'
import { disk, writeTree } from '../../support/core/artifact/trees.ts'
import {
  featureReleases,
  load,
  released,
  release2bd17c2,
  releaseB684761,
  sampleOf
} from './builds.ts'

test('b684761 accepts a tree unless it requires 0.4.0', { timeout: 300_000 }, async (t) => {
  const build = await released(releaseB684761)
  const old = {
    ...(await load<{ decodeManifest: typeof decodeManifest }>(build, 'artifact/manifest')),
    ...(await load<{ decodeOtaJson: typeof decodeOtaJson }>(build, 'records/ota-json/decode'))
  }
  const folder = await writeTree(await t.tmp(), {
    'ota.json': '// The site\n{ "$schema": "ota.schema.json", "ota": 1, "name": "a", }',
    'packages/a/main.js': '',
    'modules/a': { link: './../packages/a/' },
    'bin/a': { link: '../modules/a/main.js' }
  })
  const view = (await viewInput(disk, folder)).disk
  t.is(old.decodeOtaJson((await view.read(`${folder}/ota.json`))!).name, 'a')
  const plain = await packTree(view, folder)
  t.is(old.decodeManifest(encodeManifest(plain.manifest)).entries.length, 4)
})

function read(parse: typeof parseEnvFile, text: string): string {
  const { env, errors } = parse(Buffer.from(text))
  return errors.length > 0 ? 'refused' : JSON.stringify(env)
}

test('an env file that a release accepted has the same values', { timeout: 300_000 }, async (t) => {
  const random = new SeededRandom(seedFor(1))
  const below = (limit: number): number => Math.floor(random.next() * limit)
  const pick = (items: readonly string[]): string => items[below(items.length)] ?? ''
  const parts = ['\n', '\r\n', '\nB=', ...'a é n t # = $ ; ` \\ " \''.split(' '), ' ', '\t']
  const files = Array.from({ length: 5_000 }, () => {
    const quote = pick(['', '', '"', "'", '`'])
    const value = Array.from({ length: below(6) }, () => pick(parts)).join('')
    return `${pick(['', 'export ', '\ufeff'])}A=${quote}${value}${quote}${pick(['', ' # c', '\n'])}`
  })
  for (const release of sampleOf(featureReleases)) {
    const old = await load<{ parseEnvFile: typeof parseEnvFile }>(
      await released(release),
      'config/env-file'
    )
    const accepted = files.filter((text) => read(old.parseEnvFile, text) !== 'refused')
    t.ok(accepted.length > 1_000, `${release.name} accepts ${accepted.length}`)
    const changed = accepted.filter(
      (text) => read(old.parseEnvFile, text) !== read(parseEnvFile, text)
    )
    t.alike(changed.slice(0, 5), [])
  }
})

test(
  'empty variables and commit labels are read as by 2bd17c2',
  { timeout: 300_000 },
  async (t) => {
    const build = await released(release2bd17c2)
    const old = {
      ...(await load<{ parseEnvFile: typeof parseEnvFile }>(build, 'config/env-file')),
      ...(await load<{ isLowerVersion: typeof isLowerVersion }>(build, 'base/version-order'))
    }
    for (const token of ['0f'.repeat(16), 'q3Zr'.repeat(10)]) {
      const text = ['db_pass', 'options', 'ftpPass']
        .map((name) => `a=${token}\n${name}=\n`)
        .join('')
      t.is(read(parseEnvFile, text), read(old.parseEnvFile, text))
    }
    const labels = ['1.4.0-f3a9c1e', '1.4.0-b21d07a', '1.4.0-1234567', '1.5.0-a21d07a']
    const order = (isLower: typeof isLowerVersion) =>
      labels.map((a) => labels.map((b) => isLower(a, b)))
    t.alike(order(isLowerVersion), order(old.isLowerVersion))
  }
)
