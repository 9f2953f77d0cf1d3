// Invalid plan files are rejected before signing.
import test from 'brittle'
import { writeFileSync } from 'node:fs'
import { Signers } from '../../../support/cli/signers.ts'
import { errorOf } from '../../../support/cli/in-process-cli.ts'

test('a policy that could widen by mistake is refused with its path (S57)', async (t) => {
  const signers = new Signers(await t.tmp())
  await signers.createSoloNetwork('a')
  signers.writeBuild('build', '1.0.0')
  await signers.must('a', 'pack', 'build', '-o', 'app.pack')
  const propose = ['propose', 'app.pack', '--channel', 'stable', '--kind', 'code']
  const bad: readonly [string, string][] = [
    ['{"plan":"custom","stages":[{"share":0.1},{"share":100}]}', 'stages'],
    ['{"plan":"custom","stages":[{"share":50},{"share":20},{"share":100}]}', 'stages'],
    ['{"plan":"custom","stages":[{"share":150}]}', 'stages'],
    ['{"plan":"standart"}', 'plan'],
    ['{"paln":"small"}', 'paln'],
    ['{', 'plan.json, line 1, column 2: expected "}"']
  ]
  for (const [text, path] of bad) {
    writeFileSync(signers.file('plan.json'), text)
    const result = await signers.run('a', ...propose, '--plan', 'plan.json', '--json')
    t.is(result.exit, 2, text)
    t.is(result.lines.at(-1)?.code, 'POLICY_INVALID')
    t.ok(errorOf(result).includes(path), errorOf(result))
  }
  const preset = await signers.run('a', ...propose, '--plan', 'standart')
  t.is(errorOf(preset), '--plan: "standart" is neither a preset nor a file')
  signers.writeBuild('build', '2.0.0-rc.1')
  await signers.must('a', 'pack', 'build', '-o', 'app.pack')
  const prerelease = await signers.run('a', ...propose)
  t.is(errorOf(prerelease), '"2.0.0-rc.1" is a pre-release and not allowed on channel stable')
})
