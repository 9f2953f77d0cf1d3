// Packing and drafting releases that have no start command.
import { writeFileSync } from 'node:fs'
import test, { type TestContext } from 'brittle'
import { createPublisher } from '../../../../lib/publisher/api/index.ts'
import { openContext } from '../../../../lib/publisher/open-context.ts'
import { thisPlatform } from '../../../../lib/publisher/pack/platform.ts'
import { suggestOtaJson } from '../../../../lib/publisher/suggest/suggest-ota-json.ts'
import { requireAuthority } from '../../../../lib/publisher/trust-store.ts'
import { admittedReleases } from '../../../../lib/core/trust/state/release-order.ts'
import { disk, writeTree, type TreeSpec } from '../../../support/core/artifact/trees.ts'
import { InProcessSigners, useFastKeyDerivation } from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

const slow = { timeout: 180_000 }
const data = { ota: 1, name: 'app' }
const release = (folder: string) => ['release', `file:${folder}`, '--alone', '--no-patches', '-y']

async function solo(t: TestContext): Promise<InProcessSigners> {
  const signers = await InProcessSigners.solo(t)
  await writeTree(signers.file('site'), { 'index.html': '1', 'ota.json': JSON.stringify(data) })
  return signers
}

test('data is released for any platform, with a warning if it stops a program', slow, async (t) => {
  const signers = await solo(t)
  await signers.must('a', ...release('build'), '--platform', 'any')
  const first = await signers.run('a', ...release('site'), '--nodes', '5000')
  t.ok(first.stderr.includes('nodes will stop the program'), first.stderr)
  t.ok(first.stdout.includes('nothing: this is a data release'))
  const { trustState } = await requireAuthority(openContext(signers.person('a').home, {}))
  const [newest] = admittedReleases(trustState, 'stable')
  t.alike(
    [newest?.body.artifacts[0]?.platform, newest?.body.policy.approvals.shadow],
    ['any', 'off']
  )

  writeFileSync(signers.file('site/ota.json'), `\ufeff${JSON.stringify(data)}\r\n`)
  const second = await signers.run('a', ...release('site'))
  t.is(second.exit, 0, 'a byte order mark is accepted')
  t.absent(second.stderr.includes('will stop'))
})

test('signers see what activate needs, and older nodes hold it', slow, async (t) => {
  const signers = await solo(t)
  const activate = { run: ['systemctl', 'restart', 'shop'] }
  writeFileSync(signers.file('site/ota.json'), JSON.stringify({ ...data, activate }))
  const { stdout } = await signers.run('a', ...release('site'))
  const shown = ['usually root', "--allow-activate 'systemctl restart shop'", 'no health probe']
  for (const text of shown) t.ok(stdout.includes(text), text)
  const { trustState } = await requireAuthority(openContext(signers.person('a').home, {}))
  t.is(admittedReleases(trustState, 'stable')[0]?.body.policy.targeting.requires.daemon, '0.32.0')

  writeFileSync(signers.file('site/ota.json'), JSON.stringify(data))
  const dropped = await signers.run('a', ...release('site'))
  t.ok(dropped.stderr.includes('will no longer reload the service'), dropped.stderr)
})

test('data that no node could install is refused', slow, async (t) => {
  const signers = await solo(t)
  const plan = { policy: 1, plan: 'standard', shadow: { policy: 'require' } }
  writeFileSync(signers.file('plan.json'), JSON.stringify(plan))
  const flags = ['--plan', 'file:plan.json', '--nodes', '5000']
  const shadowed = await signers.run('a', ...release('site'), ...flags)
  t.ok(shadowed.exit !== 0 && shadowed.stderr.includes('requires shadow runs'), shadowed.stderr)
  for (const [change, message] of [
    [{ validate: { run: ['./check'] } }, 'validate.run: the tree has no program "./check"'],
    [{ validate: { run: ['./index.html'] } }, 'is not executable'],
    [{ listen: [{ name: 'http', default: 'h:1' }] }, 'start: is missing, but "listen" needs']
  ] as const) {
    writeFileSync(signers.file('site/ota.json'), JSON.stringify({ ...data, ...change }))
    const { exit, stderr } = await signers.run('a', ...release('site'))
    t.ok(exit === 15 && stderr.includes(message), stderr)
  }
})

test('upswell/publish chooses the platform as the commands do', slow, async (t) => {
  const signers = await solo(t)
  const publisher = createPublisher({ home: signers.person('a').home, network: false })
  const platformOf = async (folder: string, options = {}): Promise<string> =>
    (await publisher.pack(signers.file(folder), { patchFrom: false, ...options })).platform
  t.is(await platformOf('site'), 'any')
  t.is(await platformOf('site', { platform: 'linux-arm64' }), 'linux-arm64')
  t.is(await platformOf('build'), thisPlatform())
})

test('the suggested ota.json has no start only if nothing looks like a program', async (t) => {
  const cases: readonly (readonly [boolean, TreeSpec])[] = [
    [true, { 'model.onnx': '', 'labels.txt': '' }],
    [true, { 'index.html': '', 'main.js': 'document.title = "a"' }],
    [false, { 'index.html': '', 'app.js': 'require("http").createServer().listen(80)' }],
    [false, { 'index.html': '', 'package.json': '{ "scripts": { "start": "serve" } }' }],
    [false, { 'worker.py': '' }],
    [false, { first: { exec: '' }, second: { exec: '' } }],
    [false, {}]
  ]
  for (const [isData, files] of cases) {
    const { text } = await suggestOtaJson(disk, await writeTree(await t.tmp(), files))
    t.is(!text.includes('"start"'), isData, Object.keys(files).join(' '))
  }
})

test('a release that lacks a platform of the last one is warned of on stderr', slow, async (t) => {
  const signers = await solo(t)
  await signers.must('a', ...release('site'))
  writeFileSync(signers.file('site/index.html'), '2')
  const { stderr } = await signers.run('a', ...release('site'), '--platform', 'linux-x64', '-q')
  t.ok(
    stderr.includes('warning: unlike the previous release, this one has no build for any'),
    stderr
  )
})
