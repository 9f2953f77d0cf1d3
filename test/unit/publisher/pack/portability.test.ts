import test from 'brittle'
import { scanTree } from '../../../../lib/core/artifact/scan.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import {
  checkLineEndings,
  defaultPlatformWarning,
  executableHint
} from '../../../../lib/publisher/pack/portability.ts'
import { disk, writeTree } from '../../../support/core/artifact/trees.ts'
import { codeOf } from '../../../support/error-code.ts'

test('a start script whose first line ends in CR LF is refused', async (t) => {
  const folder = await writeTree(await t.tmp(), {
    crlf: '#!/bin/sh\r\n',
    later: '#!/bin/sh\necho\r\n',
    split: '#!/usr/bin/env -S node\r\n'
  })
  const manifest = await scanTree(disk, folder)
  const check = async (program: string, platform = 'linux-x64') =>
    await codeOf(checkLineEndings(disk, { folder, platform }, { start: [program], manifest }))
  t.is(await check('./crlf'), 'BAD_TREE')
  t.is(await check('./crlf', 'win32-x64'), null)
  for (const program of ['./later', './split', 'crlf', './missing'])
    t.is(await check(program), null)
})

test('the hint for a file that is not executable names what works there', async (t) => {
  const folder = await t.tmp()
  t.ok((await executableHint(disk, folder, 'run')).includes('chmod +x run'))
  t.ok((await executableHint(realDisk({ platform: 'win32' }), folder, 'run')).includes('.otaexec'))
  await writeTree(folder, { '.otaexec': '' })
  t.ok((await executableHint(disk, folder, 'run')).includes('.otaexec'))
})

test('a default platform without nodes is reported', (t) => {
  t.alike(['any', 'linux-arm64'].map(defaultPlatformWarning), [null, null])
  t.ok(defaultPlatformWarning('darwin-arm64')?.includes('--platform linux-x64'))
})
