// Runs the manual's example of a data release, and reads the site as another user.
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import test from 'brittle'
import { followPage } from '../../support/package/follow-guide.ts'
import { GuideShell } from '../../support/package/guide-shell.ts'
import { ordinaryUser } from '../../support/package/snippet-process.ts'

test('a site is published, updated, halted and rolled back', { timeout: 580_000 }, async (t) => {
  const project = await t.tmp()
  chmodSync(project, 0o755)
  const bin = join(project, 'node_modules/.bin')
  mkdirSync(bin, { recursive: true })
  for (const name of ['ota-node', 'ota-publish']) {
    // The umask of the systemd unit.
    const script = `#!/bin/sh\numask 077\nexec node '${resolve(`dist/bin/${name}.js`)}' "$@"\n`
    writeFileSync(join(bin, name), script, { mode: 0o755 })
  }
  const shell = await GuideShell.create(project)
  t.teardown(async () => await shell.close(), { order: -1 })
  t.ok((await followPage(t, shell, 'docs/containers.md#Data releases')) >= 10, 'all were found')

  const page = join(project, 'n1/data/index.html')
  t.is(String(spawnSync('cat', [page], ordinaryUser).stdout), 'version 1\n')

  await shell.close()
  chmodSync(page, 0o644)
  writeFileSync(page, 'defaced\n')
  rmSync(join(project, 'n1/data'))
  await shell.runBlock('ota-node run --home n1 --invite site.invite')
  await shell.expectOutput('cat n1/data/index.html', 'version 1')
  t.is(readFileSync(page, 'utf8'), 'version 1\n', 'a restart restores the link and the files')
  // The files are repaired before the daemon answers.
  await shell.expectOutput('ota-node status --home n1', '…\ndata        …/n1/data\n…')
  const { output: status } = shell.run('ota-node status --home n1')
  t.absent(/APP_DOWN|not running/.test(status), status)
  const { output: doctor } = shell.run('ota-node doctor --home n1')
  t.ok(doctor.includes('every user can read') && !/^fail +(?!peers| )/m.test(doctor), doctor)
})
