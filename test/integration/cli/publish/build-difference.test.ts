import test from 'brittle'
import { chmodSync, cpSync, rmSync, writeFileSync } from 'node:fs'
import { hintOf, InProcessSigners } from '../../../support/cli/in-process-cli.ts'

test(
  'a build that does not match is refused with the first files that differ',
  { timeout: 120_000 },
  async (t) => {
    const signers = new InProcessSigners(await t.tmp())
    await signers.createNetwork(['a', 'b'], '--root', '2', '--release', '2')
    signers.writeBuild('build', '1.0.0')
    for (const name of ['data', 'tool']) writeFileSync(signers.file(`build/${name}`), 'one')
    await signers.propose('a', 'r1')
    const mine = (name: string): string => signers.file(`mine/${name}`)
    const refusal = async (change: () => void, signer = 'a'): Promise<string> => {
      rmSync(mine(''), { recursive: true, force: true })
      cpSync(signers.file('build'), mine(''), { recursive: true })
      change()
      const args = ['sign', 'file:r1.req', '--build', 'file:mine', '-y', '--json']
      const result = await signers.run(signer, ...args)
      t.is(result.lines.at(-1)?.code, 'BUILD_MISMATCH')
      return hintOf(result).split('; do not sign')[0] ?? ''
    }
    const edit = (): void => writeFileSync(mine('data'), 'two')
    const cases: [() => void, string][] = [
      [edit, 'data (other content)'],
      [() => writeFileSync(mine('data'), 'three'), 'data (5 bytes instead of 3)'],
      [
        () => chmodSync(mine('tool'), 0o755),
        "tool (yours: may be run, the release's: a plain file)"
      ],
      [() => writeFileSync(mine('extra'), ''), 'extra (only in your build)'],
      [() => rmSync(mine('tool')), 'tool (only in the release)']
    ]
    for (const [change, text] of cases) t.is(await refusal(change), `files that differ: ${text}`)
    const many = await refusal(() => {
      for (let i = 0; i < 8; i++) writeFileSync(mine(`extra-${i}`), '')
    })
    t.ok(many.endsWith('extra-4 (only in your build) and 3 more'), many)
    t.is(await refusal(edit, 'b'), "the release's file list is not here, so no file can be named")
  }
)
