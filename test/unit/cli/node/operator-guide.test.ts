// Runs each command in docs/operating.md against a real node and control socket, and compares the
// output.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { concat } from '../../../../lib/core/base/bytes.ts'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import { readConfig } from '../../../../lib/host/config/read-config.ts'
import { splitCommand } from '../../../../lib/publisher/signer/split-command.ts'
import { encodeJournalLine } from '../../../../lib/core/records/journal.ts'
import { formatJoin } from '../../../../lib/core/trust/join-string.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { idOfStatement, testNowMs } from '../../../support/core/statements.ts'
import { matchesOutput, readExamples } from '../../../support/docs/markdown-examples.ts'
import { runNodeCli } from '../../../support/cli/node-cli.ts'
import { network, release, second, serveNode } from '../../../support/cli/served-node.ts'

const joinString = formatJoin(network.id, { version: 1, id: network.id })

/** Replaces the ids that the page gives to 1.0.0 and 2.0.0. */
function withRealIds(text: string): string {
  return text
    .replaceAll('rdic1bdt', idOf(release(1)).slice(0, 8))
    .replaceAll('r8qqpy5c', idOf(second).slice(0, 8))
}

function idOf(statement: typeof second): string {
  return toZ32(idOfStatement(statement))
}

/** A node that runs 1.0.0 and waits for its window to install 2.0.0. */
async function openNode(t: TestContext) {
  const home = await t.tmp()
  const box = await serveNode(t, home)
  await writeFile(join(home, 'ota-node.toml'), `network = "${joinString}"\n`)

  async function run(command: string): Promise<string> {
    const [program, ...args] = splitCommand(command)
    if (program !== 'ota-node') throw new Error(`the page runs ${program}`)
    const lines = box.deployer.lines.map((line, at) => encodeJournalLine(line, at + 1, testNowMs))
    await writeFile(join(home, 'journal'), concat(lines))
    const env = { XDG_STATE_HOME: home, XDG_CONFIG_HOME: home }
    const { stdout, stderr } = await runNodeCli([...args, '--home', home], env)
    const changesVersion = /^ota-node (?:apply --now|rollback)/.test(command)
    await box.run(changesVersion ? 20 * MINUTE : 1_000)
    return (stdout + stderr).replaceAll(home, '/srv/demo')
  }

  async function expect(command: string, expected: string): Promise<void> {
    const output = await run(command)
    const ok = matchesOutput(output, expected)
    if (!ok) t.comment(`${command} says:\n${output}`)
    t.ok(ok, command)
  }

  return { box, run, expect }
}

test('the commands in docs/operating.md give the documented output', async (t) => {
  const { box, run, expect } = await openNode(t)
  /** What the page's text says has happened before a command. */
  const before: Readonly<Record<string, () => Promise<unknown>>> = {
    'ota-node gc --force': () => run('ota-node apply --now --skip-window'),
    'ota-node keep': async () => {
      await box.deliver(release(3))
      await box.run(MINUTE)
      await run('ota-node apply --now --skip-window')
      box.deployer.broken.add(idOf(second))
      await run('ota-node rollback --timeout 1s')
      t.is(box.deployer.state.op?.state, 'stuck')
    }
  }
  const commands = readExamples('docs/operating.md').filter((part) => part.tag === 'shown')
  for (const { command, expected } of commands) {
    await before[command]?.()
    await expect(withRealIds(command), withRealIds(expected))
  }
  t.ok(commands.length >= 20, `${commands.length} commands were run`)
})

test('rollback, keep, gc and quarantine clear say why they refuse', async (t) => {
  const { run, expect } = await openNode(t)
  const next = idOf(second).slice(0, 8)
  await run('ota-node apply --now --skip-window')
  await expect(
    'ota-node rollback --to qqqqqqqq',
    'ota-node: error: "qqqqqqqq" is not the previous version, and no other is kept with its state\n' +
      'ota-node: hint: the previous one is …'
  )
  await expect('ota-node rollback', 'rolling back from … to …')
  await expect(
    `ota-node quarantine clear ${next}`,
    'ota-node: error: quarantine clear needs --force: the recorded failure of this release will be disregarded\n' +
      'ota-node: hint: see first: ota-node quarantine ls --home /srv/demo'
  )
  await expect(`ota-node quarantine clear ${next} --force`, '… is out of quarantine: …')
  await expect('ota-node keep', 'ota-node: error: no upgrade is stuck here')
  await expect('ota-node gc --force', 'ota-node: error: no previous version is kept here')
})

test('the configuration examples are valid', async (t) => {
  const file = join(await t.tmp(), 'shown.toml')
  const examples = ['operating', 'servers', 'containers']
    .flatMap((page) => readExamples(`docs/${page}.md`))
    .flatMap((part) => (part.tag === 'block' && part.language === 'toml' ? [part.text] : []))
  for (const text of examples) {
    await writeFile(file, text.replace('JOIN', joinString))
    await t.execution(readConfig({ file, named: true, env: {}, flags: {} }))
  }
  t.ok(examples.length >= 3, `${examples.length} examples`)
})
