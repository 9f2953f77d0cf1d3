/** Tests what the commands say and accept in each kind of network. */
import test from 'brittle'
import { writeFileSync } from 'node:fs'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  errorOf,
  InProcessSigners,
  loopback,
  useFastKeyDerivation
} from '../../../support/cli/in-process-cli.ts'
import { nodePair } from '../../../support/core/statements.ts'

useFastKeyDerivation()

const timeout = 300_000

for (const [flags, kind, minutes] of [
  [
    [],
    /is public: .*\n.*only members.*\n.*--open .* gives up automatic halts/,
    'about 7 min with traffic, 21 min without'
  ],
  [
    ['--open'],
    /is open: .*\n.*gives up automatic halts/,
    'about 18 min with traffic, 1.6 h without'
  ]
] as const) {
  test(
    `init --solo ${flags.join('')} names the kind, and the review has its time`,
    { timeout },
    async (t) => {
      const signers = new InProcessSigners(await t.tmp())
      const textOf = async (...args: readonly string[]): Promise<string> => {
        const { stdout, stderr } = await signers.run('a', ...args)
        return stdout + stderr
      }
      t.ok(kind.test(await textOf('init', '--name', 'x', '--solo', '-y', ...loopback, ...flags)))
      let review = ''
      for (const version of ['0.40.1', '0.40.1-2']) {
        signers.writeBuild('build', version)
        review = await textOf('release', 'file:build', '--nodes', '9', '--alone', '-y')
      }
      t.ok(review.includes(minutes), review)
      t.ok(
        review.includes('published') && !/lower|older than/.test(review),
        'a revision is no pre-release'
      )
      const rehearsal = await textOf('rehearse', '--nodes', '1')
      t.is(rehearsal.includes('in an open network'), flags.length > 0)
    }
  )
}

test(
  'resume --exclude completes a known key, and refuses any other text',
  { timeout },
  async (t) => {
    const signers = await InProcessSigners.solo(t, '--open')
    signers.writeBuild('build', '1.0.0')
    await signers.must('a', 'release', 'file:build', '--alone')
    const key = toZ32(nodePair(1).key)
    const exclude = (text: string) =>
      signers.run('a', 'resume', '1.0.0', '--alone', '-y', '--exclude', text)
    t.ok(errorOf(await exclude(key.slice(0, 8))).startsWith('no known node has a key'))
    t.is((await exclude(key)).exit, 0)
    t.is((await exclude(key.slice(0, 8))).exit, 0)
    t.is((await exclude(key.slice(0, 2))).exit, 2)
  }
)

test('a pre-release is refused before the files are packed', { timeout }, async (t) => {
  const signers = await InProcessSigners.solo(t)
  for (const version of ['1.0.0-rc.1', '1.0.0-0', '1.0.0-3-g1a2b3c4']) {
    signers.writeBuild('build', version)
    const result = await signers.run('a', 'release', 'file:build', '--alone')
    t.is(errorOf(result), `"${version}" is a pre-release and not allowed on channel stable`)
    t.absent(/packing|packed|files/.test(result.stdout + result.stderr))
  }
  // The second `npm version prerelease` writes this version.
  signers.writeBuild('build', '1.0.0', { version: undefined })
  writeFileSync(signers.file('build/package.json'), '{ "version": "1.0.0-1" }')
  const release = ['release', 'file:build', '--alone', '--dry-run']
  t.is(
    errorOf(await signers.run('a', ...release)),
    '"1.0.0-1" is a pre-release and not allowed on channel stable'
  )
  t.is((await signers.must('a', ...release, '--label', '1.0.0-1'))['label'], '1.0.0-1')
})
