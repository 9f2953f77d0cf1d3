import test, { type TestContext } from 'brittle'
import { FailureStore } from '../../../../lib/host/deploy/diagnostics/failure-store.ts'
import { TimedOutputLog } from '../../../../lib/host/launcher/logs.ts'
import { disk, writeTree, type TreeSpec } from '../../../support/core/artifact/trees.ts'

async function messageFor(t: TestContext, output: string, exitCode = 1, files: TreeSpec = {}) {
  const store = new FailureStore(
    { wallMs: () => 1 } as never,
    disk,
    await writeTree(await t.tmp(), files)
  )
  store.record({ release: 'r', source: 'app', message: 'exited', exitCode, output })
  await store.close()
  return store.all[0]?.message ?? ''
}

test('a failure to write into the release folder names the path and "persist"', async (t) => {
  for (const output of [
    "Error: EACCES: permission denied, mkdir '/h/versions/r/tmp/a'\n    at x",
    "Error: EROFS: read-only file system, open '/app/tree/tmp/a'",
    "beat.1 | _dbm.error: [Errno 13] Permission denied: 'tmp/a'\nbeat.1 | more",
    "/usr/lib/f.rb:3:in `mkdir': Permission denied @ dir_s_mkdir - ./tmp/a (Errno::EACCES)",
    'file_put_contents(tmp/a): Failed to open stream: Permission denied in /h/x.php',
    'The stream or file "/h/versions/r/tmp/a" could not be opened in append mode: Permission denied',
    'java.io.FileNotFoundException: tmp/a (Permission denied)',
    'panic: open tmp/a: permission denied',
    'mkdir: cannot create directory ‘tmp/a’: Permission denied',
    'sh: 1: cannot create tmp/a: Read-only file system',
    './run: line 4: tmp/a: Permission denied',
    "mkdir: can't create directory 'tmp/a': Read-only file system",
    'tee: tmp/a: Permission denied',
    "PermissionError: [Errno 13] Permission denied: PosixPath('tmp/a')",
    "Error: 'tmp/a' isn't writable [PermissionError(13, 'Permission denied')]",
    "EACCES: permission denied, rename 'tmp/a' -> 'tmp/b'",
    'There was an error while trying to write to `/h/versions/r/tmp/a`. It is likely',
    'Unable to create the "cache" directory (/h/versions/r/tmp/a).',
    'java.nio.file.FileSystemException: tmp/a: Read-only file system',
    "UnauthorizedAccessException: Access to the path '/h/versions/r/tmp/a' is denied.",
    '** (File.Error) could not write to file "tmp/a": permission denied'
  ])
    t.ok(
      /^exited; it cannot write tmp\/a, .*read-only.*"persist"/.test(await messageFor(t, output)),
      output
    )
  for (const output of [
    'Error: unable to open database file',
    'mkdir(): Permission denied in /h/x.php',
    'Error: Permission denied (os error 13)'
  ])
    t.ok(/read-only: if .*"persist"/.test(await messageFor(t, output)), output)
})

test('other denials do not', async (t) => {
  for (const output of [
    "/h/versions/r/a.rb:3:in `open': Permission denied @ rb_sysopen - /etc/shop.key",
    "EACCES: permission denied, open '../../config/a'",
    'ERROR: permission denied for table orders',
    'listen tcp :80: bind: permission denied',
    'git@code.test: Permission denied (publickey).'
  ])
    t.is(await messageFor(t, output), 'exited', output)
  t.is(await messageFor(t, './run: line 4: bin/a: Permission denied', 126), 'exited')
  const image = { 'versions/r/image.json': '', 'versions/r/rootfs/a': '' }
  t.is(await messageFor(t, 'open a: permission denied', 1, image), 'exited')
})

const denial = (path: string): string => `EACCES: permission denied, open '${path}'\n`

test('a warning that the healthy version prints too is not the cause', async (t) => {
  const vague = 'unable to open database file\n'
  const cases = [
    [denial('/h/versions/old/cache'), denial('/h/versions/r/cache'), undefined],
    [denial('tmp/5f3a.json'), denial('/app/tree/tmp/e91c.json'), undefined],
    [denial('.next/server/app/blog/a.html'), denial('.next/server/app/shop.html'), undefined],
    [vague, vague, undefined],
    [denial('tmp/cache'), denial('tmp/pid') + denial('tmp/cache'), 'tmp/pid'],
    ['ready\n', denial('cache'), 'cache']
  ] as const
  for (const pointer of [{ release: 'old' }, { release: 'r', prev: { release: 'old' } }]) {
    for (const [healthy, output, cause] of cases) {
      const home = await t.tmp()
      const log = new TimedOutputLog(`${home}/log`)
      log.write(Buffer.from(healthy + 'a request\n'.repeat(1_000)), 'old')
      log.write(Buffer.from(output), 'r')
      log.close()
      const store = new FailureStore(
        { wallMs: () => 1 } as never,
        disk,
        home,
        () => pointer as never
      )
      store.recordLater(Promise.resolve({ release: 'r', source: 'app', message: 'hung', output }))
      await store.settled()
      await store.close()
      t.is(store.all[0]?.message.split(',')[0], cause ? `hung; it cannot write ${cause}` : 'hung')
    }
  }
})
