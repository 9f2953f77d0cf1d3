// Runs the manual's commands for offline machines against a real node with no peers.
import test from 'brittle'
import { useFastKeyDerivation } from '../../support/cli/in-process-cli.ts'
import { OfflineNode, OfflinePublisher } from '../../support/cli/offline-nodes.ts'
import { runNodeCli } from '../../support/cli/node-cli.ts'
import { matchesOutput, readExamples } from '../../support/docs/markdown-examples.ts'

useFastKeyDerivation()

test('an offline node gets each release as a file', { timeout: 400_000 }, async (t) => {
  const publisher = await OfflinePublisher.create(await t.tmp())
  // In a fleet of one, a node needs no reports: it takes its turn and ends the rollout by itself.
  publisher.nodes = 3
  const { signers, joinString } = publisher
  const machine = await OfflineNode.create(t, joinString)
  const { home } = machine
  const shop = async (args: readonly string[]): Promise<string> => {
    const { stdout, stderr } = await runNodeCli([...args, '--home', home, '--no-progress'])
    return (stdout + stderr).replaceAll(` --home ${home}`, '')
  }
  const ana = async (args: readonly string[]): Promise<string> => {
    const { stdout, stderr } = await signers.run('a', ...args, '--no-progress')
    return stdout + stderr
  }
  const waitForVersion = async (label: string): Promise<void> => {
    await machine.until(({ running, state }) => running?.label === label && state === 'idle')
  }
  const toArgs = (command: string): readonly string[] =>
    command
      .replace('JOIN', joinString)
      .split(' ')
      .slice(1)
      .map((arg) => (/^(r\d\.bundle|mirror)$/.test(arg) ? signers.file(arg) : arg))

  let count = 0
  for (const part of readExamples('docs/releasing.md#Offline machines')) {
    if (part.tag !== 'shown') continue
    const [, number] = /export -o r(\d)/.exec(part.command) ?? []
    if (number !== undefined) await publisher.release(`${number}.0.0`)
    const output = await (part.by === 'ana' ? ana : shop)(toArgs(part.command))
    const ok = matchesOutput(output, part.expected)
    if (!ok) t.comment(`${part.command} says:\n${output}`)
    t.ok(ok, part.command)
    count += 1
    if (part.command.includes('import r1')) {
      machine.run(t)
      await waitForVersion('1.0.0')
    }
    if (part.command.includes('apply')) await waitForVersion('2.0.0')
  }
  t.ok(count >= 8, `${count} commands were run`)

  // The node never learns that the second rollout finished, so the third needs --now.
  await publisher.release('3.0.0')
  await ana(['export', '-o', signers.file('r3.bundle')])
  await shop(['import', signers.file('r3.bundle')])
  const refusal = await shop(['apply'])
  t.ok(refusal.includes('queued behind 2.0.0'), refusal)
  t.ok((await shop(['apply', '--now'])).includes('starts now'))
  await waitForVersion('3.0.0')
})
