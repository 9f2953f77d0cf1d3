// Tests how the publisher validates, diffs and displays parameters before signing.
import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import test from 'brittle'
import { openContext } from '../../../../lib/publisher/open-context.ts'
import {
  InProcessSigners,
  useFastKeyDerivation,
  errorOf
} from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

const rate = { type: 'integer', min: 1, max: 100, default: 10, restart: 'nothing' }
const mode = { type: 'choice', of: ['fast', 'safe'], default: 'safe' }

/** Writes the same program with a new version and parameters. */
function writeVersion(signers: InProcessSigners, version: string, params: object | null): void {
  signers.writeBuild('build', version, { level: 2, params: { rate, mode } })
  writeFileSync(signers.file('build/main.js'), 'console.log(1)\n')
  const file = signers.file('build/params.json')
  if (params === null) rmSync(file, { force: true })
  else writeFileSync(file, JSON.stringify(params))
}

test('a parameter release is validated and compared with the previous release', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a', 'b'], '--root', '2', '--release', '2')
  writeVersion(signers, '1.0.0', { rate: 20 })
  await signers.propose('a', 'r1')
  const answers = await signers.sign('r1', 'a', 'b')
  await signers.must('a', 'commit', 'file:r1.req', ...answers, '--alone')

  writeVersion(signers, '1.1.0', { rate: 200 })
  const bad = await signers.run('a', 'pack', 'file:build', '-o', 'file:r2.pack')
  t.is(bad.exit, 15)
  t.is(errorOf(bad), 'params.json: rate: expected 1 to 100, got 200')

  writeVersion(signers, '1.1.0', { rate: 50 })
  await signers.must('a', 'pack', 'file:build', '-o', 'file:r2.pack')
  const kind = ['--channel', 'stable', '--kind', 'params', '-o']
  await signers.must('a', 'propose', 'file:r2.pack', ...kind, 'file:r2.req')
  const { stdout } = await signers.run('a', 'review', 'file:r2.req')
  const lines = stdout.split('\n')
  t.ok(lines.includes('params    rate: 50, was 20'))
  t.ok(lines.includes('          these changes restart nothing'))
  await signers.must('a', 'propose', 'file:r2.pack', '--kind', 'code', '-o', 'file:code.req')
  const asCode = await signers.run('a', 'review', 'file:code.req')
  t.ok(asCode.stdout.includes('these changes restart the whole app'))
  const review = await signers.must('a', 'review', 'file:r2.req')
  const [{ params }] = review['artifacts'] as [{ params: object }]
  t.alike(params, {
    named: true,
    values: { rate: 50, mode: 'safe' },
    changes: [{ path: 'rate', from: '20', to: '50' }],
    restart: 'nothing'
  })

  writeFileSync(signers.file('build/main.js'), 'console.log(2)\n')
  await signers.must('a', 'pack', 'file:build', '-o', 'file:r3.pack')
  const code = await signers.run('a', 'propose', 'file:r3.pack', ...kind, 'file:r3.req')
  t.is(code.exit, 2)
  t.ok(errorOf(code).startsWith('--kind params: "main.js" differs from release '))
})

test('a release cannot lose the values of the last one by accident', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'])
  const draft = async (version: string, params: object | null, ...flags: string[]) => {
    writeVersion(signers, version, params)
    await signers.must('a', 'pack', 'file:build', '-o', `file:${version}.pack`)
    const request = ['-o', `file:${version}.req`]
    return await signers.run('a', 'propose', `file:${version}.pack`, ...request, ...flags)
  }
  const publish = async (version: string, params: object | null): Promise<void> => {
    t.is((await draft(version, params)).exit, 0, version)
    const answers = await signers.sign(version, 'a')
    await signers.must('a', 'commit', `file:${version}.req`, ...answers, '--alone')
  }
  await publish('1.0.0', { rate: 10 })
  await publish('1.1.0', null)
  await publish('1.2.0', { rate: 20, mode: 'safe' })

  const refused = await draft('1.3.0', null)
  t.is(refused.exit, 2)
  t.is(errorOf(refused), 'there is no params.json, but the last release sets rate')
  for (const [params, exit] of [
    [null, 2],
    [{ rate: 30 }, 0]
  ] as const) {
    writeVersion(signers, '1.3.9', params)
    const dry = await signers.run('a', 'release', 'file:build', '--alone', '--dry-run', '-y')
    t.is(dry.exit, exit, dry.stderr)
  }
  t.is((await draft('1.3.1', null, '--channel', 'staging')).exit, 0, 'another channel')
  t.is((await draft('1.3.2', null, '--force')).exit, 0)
  const { stdout } = await signers.run('a', 'review', 'file:1.3.2.req')
  t.ok(stdout.includes('rate: 10, was 20') && stdout.includes('nodes use the defaults'), stdout)
  await publish('1.4.0', {})
})

test('a dry run of promote decides as the command does, in a home that did not pack', async (t) => {
  for (const [params, exit] of [
    [{ rate: 30 }, 0],
    [null, 2]
  ] as const) {
    const signers = new InProcessSigners(await t.tmp())
    await signers.must('a', 'init', '--name', 'demo', '--solo')
    const offline = ['--alone', '-y']
    writeVersion(signers, '1.0.0', { rate: 20 })
    await signers.must('a', 'release', 'file:build', ...offline)
    const { packs } = openContext(signers.person('a').home, {}).paths
    const before = new Set(readdirSync(packs))
    writeVersion(signers, '2.0.0', params)
    await signers.must('a', 'release', 'file:build', '--channel', 'staging', ...offline)
    for (const name of readdirSync(packs)) if (!before.has(name)) rmSync(`${packs}/${name}`)
    rmSync(signers.file('build'), { recursive: true })
    for (const flags of [['--dry-run'], []]) {
      const result = await signers.run('a', 'promote', 'staging', ...offline, ...flags)
      t.is(result.exit, exit, `${flags.join()} ${result.stderr}`)
    }
  }
})
