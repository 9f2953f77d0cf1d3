// Files that signers exchange are single alphanumeric lines, small enough for email.
import test from 'brittle'
import { readFileSync } from 'node:fs'
import { releaseBytesMax, statementBytesMax } from '../../../../lib/core/base/limits.ts'
import { KIB } from '../../../../lib/core/base/units.ts'
import { InProcessSigners, useFastKeyDerivation } from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

/** Length of the z-base-32 encoding. */
function encodedLength(bytes: number): number {
  return Math.ceil((bytes * 8) / 5)
}

test('cards, requests and answers fit in an email', async (t) => {
  const cli = new InProcessSigners(await t.tmp())
  const signers = ['a', 'b', 'c', 'd', 'e']
  await cli.createNetwork(signers, '--root', '3', '--release', '3', '--draw', 'file:e.card')
  cli.writeBuild('build', '1.0.0')
  await cli.propose('a', 'r1', '--draw', 'e', '--plan', 'standard', '--nodes', '1000000')
  await cli.sign('r1', 'a', 'e')
  await cli.must('a', 'trust', 'propose', '--expires', '90d', '-o', 'file:t2.req')
  const limits: readonly [string, number][] = [
    ['a.card', 512],
    ['t1.req', 4 * KIB],
    ['t1.a.sig', 512],
    ['t2.req', 4 * KIB],
    ['r1.req', 4 * KIB],
    ['r1.a.sig', 512],
    // A draw signer's answer includes a value and a twelve-hash Merkle path.
    ['r1.e.sig', KIB]
  ]
  for (const [name, bytesMax] of limits) {
    const text = readFileSync(cli.file(name), 'utf8')
    t.comment(`${name}: ${text.length} bytes`)
    t.ok(text.length <= bytesMax, `${name} has at most ${bytesMax} bytes`)
    t.ok(/^[a-z0-9]+\n$/.test(text), `${name} is one alphanumeric line`)
  }
})

test('the largest possible request fits in an email', (t) => {
  t.ok(encodedLength(releaseBytesMax) <= 14 * KIB, 'the largest release, before it is signed')
  t.ok(
    encodedLength(statementBytesMax) <= 100 * KIB,
    'the largest statement with all its signatures'
  )
})
