// Runs each command in docs/guides/operating.md against a real node and control socket, and
// compares the output. `…` on the page is a wildcard.
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'brittle'
import { concat } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { readConfig } from '../../../../lib/host/config/read-config.ts'
import { splitCommand } from '../../../../lib/publisher/signer/split-command.ts'
import { encodeJournalLine } from '../../../../lib/core/records/journal.ts'
import { formatJoin } from '../../../../lib/core/trust/join-string.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { idOfStatement, testNowMs } from '../../../support/statements.ts'
import { matchesOutput } from '../../../support/docs/markdown-examples.ts'
import { runNodeCli } from '../../../support/cli/node-cli.ts'
import { network, second, serveNode } from '../../../support/cli/served-node.ts'

interface Command {
  readonly command: string
  readonly expected: string
}

interface Delay {
  readonly laterMs: number
}

/** A command with its output, a delay, or a config example. */
type Part = Command | Delay | { readonly config: string }

function readPage(text: string): readonly Part[] {
  const parts = text.matchAll(
    /```console\n([\s\S]*?)```|<!-- (\d+) (min|h) later -->|```toml\n([\s\S]*?)```/g
  )
  return [...parts].flatMap(([, block, count, unit, config]): readonly Part[] => {
    if (config !== undefined) return [{ config }]
    if (block === undefined) return [{ laterMs: Number(count) * (unit === 'h' ? HOUR : MINUTE) }]
    return block
      .split(/^\$ /m)
      .filter((entry) => entry !== '')
      .map((entry): Command => {
        const end = entry.indexOf('\n')
        return { command: entry.slice(0, end), expected: entry.slice(end + 1) }
      })
  })
}

async function runCommand(command: string, home: string): Promise<string> {
  const [program, ...args] = splitCommand(command)
  if (program !== 'ota-node') throw new Error(`the page runs ${program}`)
  const env = { XDG_STATE_HOME: home, XDG_CONFIG_HOME: home }
  const { stdout, stderr } = await runNodeCli([...args, '--home', home], env)
  return (stdout + stderr).replaceAll(home, '/srv/demo')
}

test('the commands in docs/guides/operating.md give the documented output', async (t) => {
  const home = await t.tmp()
  const box = await serveNode(t, home)
  const joinString = formatJoin(network.id, { version: 1, id: network.id })
  await writeFile(join(home, 'ota-node.toml'), `network = "${joinString}"\n`)
  const parts = readPage(await readFile('docs/guides/operating.md', 'utf8'))
  let count = 0
  for (const part of parts) {
    if ('laterMs' in part) await box.run(part.laterMs)
    else if ('config' in part) {
      const file = join(home, 'shown.toml')
      await writeFile(file, part.config.replace('JOIN', joinString))
      await readConfig({ file, named: true, env: {}, flags: {} })
    } else {
      const lines = box.deployer.lines.map((line, at) => encodeJournalLine(line, at + 1, testNowMs))
      await writeFile(join(home, 'journal'), concat(lines))
      const { running } = await box.node.status()
      const command = part.command
        .replace('RUNNING', running?.release.slice(0, 8) ?? '')
        .replace('NEXT', toZ32(idOfStatement(second)).slice(0, 8))
      const output = await runCommand(command, home)
      const ok = matchesOutput(output, part.expected)
      if (!ok) t.comment(`${part.command} says:\n${output}`)
      t.ok(ok, part.command)
      count += 1
      await box.run(1_000)
    }
  }
  t.ok(count >= 20, `${count} commands were run`)
})
