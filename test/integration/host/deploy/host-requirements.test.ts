import { chmodSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { checkRequirement } from '../../../../lib/host/deploy/requirements/check-requirement.ts'
import type { CommonRequirement } from '../../../../lib/host/deploy/requirements/requirement.ts'

const nobody = { name: 'nobody', uid: 65_534, gid: 65_534 }
const user = process.getuid?.() === 0 ? nobody : null

async function faultOf(requirement: CommonRequirement): Promise<string | null> {
  const fault = await checkRequirement(requirement, { user, run: '/nonexistent' })
  return fault && `${fault.reason}: ${fault.text}`
}

test('a program is looked up on the search path', async (t) => {
  const [path, tree] = [await t.tmp(), await t.tmp()]
  const ruby = { kind: 'program', name: 'ruby', path, tree, by: 'daemon' } as const
  t.is(await faultOf(ruby), 'runtime: the program "ruby" is not installed')
  writeFileSync(join(path, 'ruby'), '#!/bin/sh\n', { mode: 0o755 })
  t.is(await faultOf(ruby), null)
  writeFileSync(join(tree, 'app'), '\u007fELF\0/lib/ld-other.so.1\0', { mode: 0o755 })
  t.is(
    await faultOf({ ...ruby, name: './app' }),
    'runtime: the program /lib/ld-other.so.1 is not installed'
  )
})

test("permissions are checked as the app's user", async (t) => {
  const path = await t.tmp()
  const write = { kind: 'access', path: join(path, 'log'), mode: 'write', by: 'app' } as const
  chmodSync(path, 0o555)
  t.ok((await faultOf(write))?.endsWith(`may not write ${path}`))
  chmodSync(path, 0o777)
  t.is(await faultOf(write), null)
})

test('libraries and addresses are looked up on the host', async (t) => {
  t.ok((await faultOf({ kind: 'library', name: 'libnone.so.1' }))?.startsWith('runtime'))
  t.ok((await faultOf({ kind: 'address', host: '203.0.113.77' }))?.startsWith('port'))
  t.is(await faultOf({ kind: 'address', host: '127.0.0.2' }), null)
  t.is(await faultOf({ kind: 'low-port', port: 8_080 }), null)
})
