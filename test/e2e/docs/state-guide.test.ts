// Runs the manual's example of a state migration verbatim.
import { spawnSync } from 'node:child_process'
import test from 'brittle'
import { matchesOutput, readExamples } from '../../support/docs/markdown-examples.ts'

test('the check and migration examples give the documented output', async (t) => {
  const cwd = await t.tmp()
  let count = 0
  for (const part of readExamples('docs/your-app.md#State migrations')) {
    const script = part.tag === 'block' && part.language === 'sh' ? part.text : null
    const [command, expected] = part.tag === 'shown' ? [part.command, part.expected] : [script, '']
    if (command === null) continue
    const { stdout, stderr, status } = spawnSync('bash', ['-ec', command], {
      cwd,
      encoding: 'utf8'
    })
    t.is(status, 0, command.split('\n')[0])
    t.ok(matchesOutput(stdout + stderr, expected), stdout + stderr)
    count += 1
  }
  t.ok(count >= 7, `${count} commands were run`)
})
