// What `setup --env-file` writes to a home. `npm run suite -- packages` has the steps that need systemd.
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { setupCommand } from '../../../../lib/cli/node/definitions/local.ts'
import { nodeProgram } from '../../../../lib/cli/node/program.ts'
import { planHome, prepareHome } from '../../../../lib/cli/node/setup/prepare-home.ts'
import { runProgram } from '../../../../lib/cli/shared/program.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { formatJoin } from '../../../../lib/core/trust/join-string.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { runNodeCli } from '../../../support/cli/node-cli.ts'
import { idOf } from '../../../support/core/statements.ts'

const run: typeof setupCommand.run = async (context) => {
  const disk = realDisk()
  await prepareHome(disk, await planHome(context, disk, { request: null, user: null }))
  return { data: {} }
}

/** Returns the warnings. */
async function setUp(home: string, envFile: string): Promise<string> {
  let printed = ''
  const output = { write: (text: string) => (printed += text) }
  const exit = await runProgram(
    { ...nodeProgram(), commands: [{ ...setupCommand, run }] },
    {
      argv: ['setup', '--home', home, '--env-file', envFile],
      env: {},
      stdin: { on: noop, off: noop, resume: noop, pause: noop },
      stdout: output,
      stderr: output,
      signal: new AbortController().signal
    }
  )
  if (exit !== 0) throw new Error(printed)
  return printed
}

test('the variables that an empty file replaced can be restored', async (t) => {
  const folder = await t.tmp()
  const [home, full, empty] = [join(folder, 'home'), join(folder, 'full'), join(folder, 'empty')]
  const [current, backup] = [join(home, 'app.env'), join(home, 'app.env.previous')]
  const text = "# the database\nSECRET='a b'\n"
  writeFileSync(full, text)
  writeFileSync(empty, '')
  t.is((await runNodeCli(['join', formatJoin(idOf(1)), '--home', home])).exit, 0)
  await setUp(home, full)
  await setUp(home, '/dev/null')
  t.absent(existsSync(backup), '/dev/null is no accident')

  await setUp(home, full)
  t.ok((await setUp(home, empty)).includes(`to undo this, pass --env-file ${backup}`))
  t.is(readFileSync(current, 'utf8'), '')
  await setUp(home, empty)
  t.is(readFileSync(backup, 'utf8'), text, 'a second mistake leaves the copy')
  t.is(statSync(backup).mode & 0o777, 0o600)
  await setUp(home, backup)
  t.is(readFileSync(current, 'utf8'), text)
})
