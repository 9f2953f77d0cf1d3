// Runs docs/access.md as three signers in separate folders, who exchange only the files
// the page names.
import { cpSync } from 'node:fs'
import test from 'brittle'
import { TranscriptSigners, outputLines } from '../../support/cli/transcript-signers.ts'
import { useFastKeyDerivation } from '../../support/cli/in-process-cli.ts'
import { matchesOutput, readExamples } from '../../support/docs/markdown-examples.ts'

useFastKeyDerivation()

test('the publishing guide works as documented', { timeout: 240_000 }, async (t) => {
  const signers = new TranscriptSigners(await t.tmp(), 'none')
  for (const signer of ['ana', 'ben', 'cem']) {
    signers.join(signer)
    cpSync('fixtures/apps/good', `${signers.folder(signer)}/site`, { recursive: true })
  }
  let count = 0
  for (const part of readExamples('docs/access.md#Several signers')) {
    if (part.tag === 'sent') signers.send(part.from, part.to, ...part.names)
    if (part.tag !== 'shown') continue
    // These commands would go online and keep seeding.
    const line = part.command
      .replace('ota-publish ', '')
      .replace(/^(?:release|promote) .*/, '$& --alone')
    const result = await signers.run(part.by, line)
    const output = outputLines(result).join('\n')
    const ok = matchesOutput(output, part.expected)
    if (!ok || process.env['SHOW'] !== undefined) t.comment(`${part.command}\n${output}`)
    t.ok(ok, part.command)
    count += 1
  }
  t.ok(count >= 25, `${count} commands were run`)
})
