// The page for operators: every command on it is run, in its order, against a real conductor behind
// a real control socket, and says what the page shows. `…` on the page stands for anything.
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'brittle'
import { concat } from '../../lib/base/bytes.ts'
import { HOUR, MINUTE } from '../../lib/base/units.ts'
import { readConfig } from '../../lib/cli/node/config/read.ts'
import { splitCommand } from '../../lib/host/signer/argv.ts'
import { encodeJournalLine } from '../../lib/records/journal.ts'
import { formatJoin } from '../../lib/trust/join.ts'
import { toName } from '../../lib/trust/names.ts'
import { idOfStatement, testNowMs } from '../tools/people.ts'
import { isShown } from '../docs/page.ts'
import { node } from './operator.ts'
import { network, second, served } from './served.ts'

interface Shown {
  readonly command: string
  readonly expected: string
}

interface Later {
  readonly laterMs: number
}

/** What the page shows: commands with their answers, and time that passes between them. */
type Part = Shown | Later | { readonly config: string }

function readPage(text: string): readonly Part[] {
  const parts = text.matchAll(
    /```console\n([\s\S]*?)```|<!-- (\d+) (min|h) later -->|```toml\n([\s\S]*?)```/g
  )
  return [...parts].flatMap(([, block, count, unit, config]): readonly Part[] => {
    if (config !== undefined) return [{ config }]
    if (block === undefined) return [{ laterMs: Number(count) * (unit === 'h' ? HOUR : MINUTE) }]
    return block
      .split(/^\$ /m)
      .filter((one) => one !== '')
      .map((one): Shown => {
        const end = one.indexOf('\n')
        return { command: one.slice(0, end), expected: one.slice(end + 1) }
      })
  })
}

async function said(command: string, home: string): Promise<string> {
  const [program, ...words] = splitCommand(command)
  if (program !== 'ota-node') throw new Error(`the page runs ${program}`)
  const env = { XDG_STATE_HOME: home, XDG_CONFIG_HOME: home }
  const { stdout, stderr } = await node([...words, '--home', home], env)
  return (stdout + stderr).replaceAll(home, '/srv/demo')
}

test('every command of the page for operators says what the page shows', async (t) => {
  const home = await t.tmp()
  const box = await served(t, home)
  const join0 = formatJoin(network.id, { version: 1, id: network.id })
  await writeFile(join(home, 'ota-node.toml'), `network = "${join0}"\n`)
  const parts = readPage(await readFile('docs/operate.md', 'utf8'))
  let run = 0
  for (const part of parts) {
    if ('laterMs' in part) await box.run(part.laterMs)
    else if ('config' in part) {
      const file = join(home, 'shown.toml')
      await writeFile(file, part.config.replace('JOIN', join0))
      await readConfig({ file, named: true, env: {}, flags: {} })
    } else {
      const lines = box.machine.lines.map((line, at) => encodeJournalLine(line, at + 1, testNowMs))
      await writeFile(join(home, 'journal'), concat(lines))
      const { running } = await box.node.status()
      const command = part.command
        .replace('RUNNING', running?.release.slice(0, 8) ?? '')
        .replace('NEXT', toName(idOfStatement(second)).slice(0, 8))
      const answer = await said(command, home)
      const ok = isShown(answer, part.expected)
      if (!ok) t.comment(`${part.command} says:\n${answer}`)
      t.ok(ok, part.command)
      run += 1
      await box.run(1_000)
    }
  }
  t.ok(run >= 20, `${run} commands were run`)
})
