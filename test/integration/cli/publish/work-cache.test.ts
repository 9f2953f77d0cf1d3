// `commit` takes its blocks from the home's cache, and never publishes other bytes than were signed.
import { appendFileSync, existsSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import test, { type TestContext } from 'brittle'
import { KIB } from '../../../../lib/core/base/units.ts'
import { noise } from '../../../support/core/artifact/trees.ts'
import { InProcessSigners, useFastKeyDerivation } from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()
const pack = ['pack', 'file:build', '-o', 'file:r.pack']

async function signedRequest(t: TestContext) {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'])
  const cache = `${signers.person('a').home}/cache`
  signers.writeBuild('build', '1.0.0')
  writeFileSync(signers.file('build/data'), noise(300 * KIB))
  await signers.must('a', ...pack, '--dry-run')
  t.absent(existsSync(cache), 'a dry run stores nothing')
  await signers.must('a', ...pack)
  await signers.must('a', 'propose', 'file:r.pack', '-o', 'file:r.req')
  const commit = ['commit', 'file:r.req', ...(await signers.sign('r', 'a')), '--alone', '-y']
  const damage = (): void => {
    const paths = readdirSync(cache).map((name) => `${cache}/${name}`)
    for (const path of paths) if (statSync(path).size > 16 * KIB) appendFileSync(path, 'x')
  }
  const assertPublished = async (): Promise<void> => {
    t.is((await signers.run('a', ...commit)).exit, 0)
    // The next patch is made from the stored files, which must match the signed hashes.
    signers.writeBuild('build', '2.0.0')
    writeFileSync(signers.file('build/data'), noise(301 * KIB))
    const { updates } = await signers.must('a', ...pack)
    t.ok(JSON.stringify(updates).includes('"way":"patch"'))
  }
  return { signers, commit, damage, assertPublished }
}

test('commit does not need the folder', async (t) => {
  const { signers, assertPublished } = await signedRequest(t)
  rmSync(signers.file('build'), { recursive: true })
  await assertPublished()
})

test('with a damaged cache, commit packs the folder again unless it has changed', async (t) => {
  const { signers, commit, damage, assertPublished } = await signedRequest(t)
  damage()
  writeFileSync(signers.file('build/extra'), '')
  const refused = await signers.run('a', ...commit, '--json')
  t.is(refused.lines.at(-1)?.code, 'HASH_MISMATCH')
  rmSync(signers.file('build/extra'))
  damage()
  await assertPublished()
})
