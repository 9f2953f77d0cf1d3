// The behaviour of other platforms, selected by injection.
import { PassThrough } from 'node:stream'
import test from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { nodeProgram } from '../../../../lib/cli/node/program.ts'
import { shellJoin } from '../../../../lib/core/base/shell.ts'
import { runProgram } from '../../../../lib/cli/shared/program.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { userFolders } from '../../../../lib/host/system/user-folders.ts'
import { windowsDisk } from '../../../../lib/host/system/windows-disk.ts'
import { splitCommand } from '../../../../lib/publisher/signer/split-command.ts'
import { VersionStore } from '../../../../lib/library/updater/version-store.ts'
import { MemoryDisk } from '../../../support/core/memory-disk.ts'

const text = fromText('text')

function open() {
  const memory = new MemoryDisk()
  const waits: number[] = []
  const methods = Object.getOwnPropertyNames(MemoryDisk.prototype).map((name) => [
    name,
    (...args: unknown[]): unknown => Reflect.apply(Reflect.get(memory, name), memory, args)
  ])
  const disk = windowsDisk(Object.fromEntries(methods), async (ms) => void waits.push(ms))
  const fail = (errno: string, times: number): void => {
    let left = times
    memory.beforeWrite = () => {
      if (left-- > 0) throw new OtaError('NO_PERMISSION', errno, { facts: { errno } })
    }
  }
  return { memory, disk, waits, fail }
}

test('operations on a file that is in use are retried for a few seconds', async (t) => {
  const { memory, disk, waits, fail } = open()
  fail('EPERM', 2)
  await disk.writeDurable('/a', text)
  fail('EBUSY', 2)
  await disk.rename('/a', '/b')
  t.alike(memory.files(), ['/b'])
  fail('ENOTEMPTY', 2)
  await disk.remove('/b')
  t.alike(memory.files(), [])

  waits.length = 0
  fail('ENOSPC', 1)
  await t.exception(disk.writeDurable('/a', text), /ENOSPC/)
  t.alike(waits, [])
  fail('EPERM', Infinity)
  await t.exception(disk.writeDurable('/a', text), /EPERM/)
  t.ok(waits.length > 0 && waits.reduce((sum, ms) => sum + ms) < 5_000)
})

test('rename clears a read-only file or an empty folder out of the way', async (t) => {
  const { memory, disk } = open()
  for (const path of ['/new', '/old', '/full/file']) await memory.create(path, text, 0o444)
  for (const path of ['/empty', '/other']) await memory.makeFolder(path)
  memory.journal.length = 0
  await disk.rename('/new', '/old')
  await disk.rename('/full', '/empty')
  await disk.rename('/other', '/empty')
  t.alike(memory.journal, [
    'chmod /old',
    'rename /new /old',
    'remove /empty',
    'rename /full /empty',
    'rename /other /empty'
  ])
})

test('folders are not flushed, made read-only or created again', async (t) => {
  const { memory, disk } = open()
  await disk.makeFolder('C:')
  await disk.makeFolder('C:')
  await disk.chmod('C:', 0o555)
  await disk.syncFolder('C:')
  t.alike(memory.journal, ['folder C:'])
  await disk.makeLink('C:/link', '..\\a\\b')
  t.is(await disk.readLink('C:/link'), '../a/b')
})

test('the updater leaves a version that is in use to the next cleanup', async (t) => {
  for (const blocked of ['rename', 'remove']) {
    const folder = await t.tmp()
    const disk = realDisk({ platform: 'win32' })
    const busy = new OtaError('INTERNAL', 'in use', { facts: { errno: 'EBUSY' } })
    const store = new VersionStore(
      { ...disk, [blocked]: () => Promise.reject(busy) },
      () => {},
      folder,
      'n'
    )
    await store.open()
    await disk.makeFolder(store.path('versions', 'y'.repeat(52)))
    await store.cleanUp()
    t.not((await disk.list(store.path('versions'))).length, 0)
    await new VersionStore(disk, () => {}, folder, 'n').cleanUp()
    t.alike(await disk.list(store.path('versions')), [])
  }
})

test('the default folders follow the platform', (t) => {
  const env = { HOME: '/home/a', USERPROFILE: 'C:\\Users\\a', XDG_STATE_HOME: '' }
  const local = 'C:\\Users\\a\\AppData\\Local'
  t.alike(userFolders(env, 'win32'), { config: local, state: local })
  t.alike(userFolders({ ...env, LOCALAPPDATA: 'D:\\a', XDG_CONFIG_HOME: 'E:\\' }, 'win32'), {
    config: 'E:\\',
    state: 'D:\\a'
  })
  for (const platform of ['linux', 'darwin'] as const) {
    t.alike(userFolders(env, platform), {
      config: '/home/a/.config',
      state: '/home/a/.local/state'
    })
  }
})

test('a signing command keeps its backslashes on Windows', (t) => {
  const command = String.raw`"C:\Program Files\sign.exe" --keys D:\keys\ "\\host\share\"`
  t.alike(splitCommand(command, 'win32'), [
    'C:\\Program Files\\sign.exe',
    '--keys',
    'D:\\keys\\',
    '\\\\host\\share\\'
  ])
})

test('commands in hints are quoted for the shells of Windows', (t) => {
  t.is(shellJoin(['C:\\a.req', 'C:\\my app'], 'win32'), String.raw`C:\a.req "C:\my app"`)
})

async function run(platform: NodeJS.Platform, ...argv: string[]): Promise<string> {
  const output = new PassThrough()
  const streams = { stdin: new PassThrough(), stdout: output, stderr: output }
  const terminal = { ...streams, argv, env: {}, signal: new AbortController().signal }
  return `${await runProgram(nodeProgram(platform), terminal)} ${output.read()}`
}

test('ota-node refuses to run except on Linux', async (t) => {
  t.ok(/^11 .*works only on Linux, not on Windows/.test(await run('win32', 'run')))
  t.ok(/^11 .*not on macOS/.test(await run('darwin', 'status')))
  t.ok((await run('win32', 'version')).startsWith('0 ota-node'))
  t.ok(/no-such-file/.test(await run('darwin', 'verify', 'no-such-file')), 'verify only reads')
})
