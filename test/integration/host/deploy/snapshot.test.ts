/** State snapshots by reflink, overlay or plain copy. */
import { execFileSync } from 'node:child_process'
import {
  existsSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  symlinkSync,
  truncateSync,
  writeFileSync
} from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import test from 'brittle'
import { MIB } from '../../../../lib/core/base/units.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { copyState, type CopyResult } from '../../../../lib/host/deploy/snapshot/copy-state.ts'
import { takeSnapshot } from '../../../../lib/host/deploy/snapshot/take-snapshot.ts'
import { runJailSession } from '../../../../lib/host/sandbox/jail/session.ts'
import { nodeMounts } from '../../../../lib/host/sandbox/jail/node-mounts.ts'
import { canOverlay, canReflink } from '../../../../lib/host/deploy/snapshot/filesystem-support.ts'
import { jail, skip } from '../../../support/host/shadow-fixture.ts'
import { skipTest } from '../../../support/skip.ts'

const clock = realClock()

function writeState(folder: string): string {
  const from = join(folder, 'live')
  mkdirSync(join(from, 'deep/er'), { recursive: true })
  writeFileSync(join(from, 'a'), 'one')
  writeFileSync(join(from, 'deep/er/b'), 'two', { mode: 0o640 })
  return from
}

function reasonOf(result: CopyResult): string {
  return result.tag === 'unavailable' ? result.why : ''
}

test('a snapshot has the same contents and reports its method', async (t) => {
  const folder = await t.tmp()
  const from = writeState(folder)
  symlinkSync('/etc/passwd', join(from, 'link'))
  const shares = await canReflink(from, folder)
  const result = await copyState(from, join(folder, 'into'), { isSourceStable: false })
  if (result.tag !== 'copied') return t.fail(result.why)
  const { how, bytes, files, path } = result.copy
  t.is(how, shares ? 'reflink' : 'copy')
  t.alike([bytes, files], [6, 2])
  t.is(readFileSync(join(path, 'deep/er/b'), 'utf8'), 'two')
  t.is(lstatSync(join(path, 'deep/er/b')).mode & 0o777, 0o640)
  t.is(readlinkSync(join(path, 'link')), '/etc/passwd', 'symlinks are not followed')
  writeFileSync(join(path, 'a'), 'changed')
  t.is(readFileSync(join(from, 'a'), 'utf8'), 'one', 'the live state is never written')
})

test('sockets are skipped and hard links are refused', async (t) => {
  const folder = await t.tmp()
  const from = writeState(folder)
  const server = createServer()
  await new Promise<void>((resolve) => server.listen(join(from, 'socket'), resolve))
  const result = await copyState(from, join(folder, 'into'), { isSourceStable: false })
  server.close()
  if (result.tag !== 'copied') return t.fail(result.why)
  t.absent(readdirSync(result.copy.path).includes('socket'))
  linkSync(join(from, 'a'), join(folder, 'elsewhere'))
  const refused = await copyState(from, join(folder, 'again'), { isSourceStable: false })
  t.is(reasonOf(refused), 'the state is not copied: "a" has 2 names (hard links)')
  t.absent(existsSync(join(folder, 'again')))
})

test('a corestore is left out of a copy: two writers of one log would fork it', async (t) => {
  const folder = await t.tmp()
  const from = writeState(folder)
  mkdirSync(join(from, 'store/cores'), { recursive: true })
  writeFileSync(join(from, 'store/CORESTORE'), '')
  writeFileSync(join(from, 'store/cores/1'), 'log')
  const result = await copyState(from, join(folder, 'into'), { isSourceStable: true })
  if (result.tag !== 'copied') return t.fail(result.why)
  t.alike(result.copy.excluded, ['store'])
  t.not(result.copy.how, 'overlay', 'an overlay would expose it')
  t.absent(existsSync(join(result.copy.path, 'store')))
  t.is(readFileSync(join(result.copy.path, 'a'), 'utf8'), 'one')
})

test('when no method works, the reason for each is reported', async (t) => {
  const folder = await t.tmp()
  const from = writeState(folder)
  const result = await copyState(from, join(folder, 'into'), {
    isSourceStable: false,
    methods: ['overlay', 'copy'],
    maxBytes: 5
  })
  const why = 'overlay: the state is in use; copy: it has 6 bytes, at most 5 are copied'
  t.is(reasonOf(result), `the state cannot be copied: ${why}`)
  t.absent(existsSync(join(folder, 'into')), 'no files remain')
})

const isRoot = process.getuid?.() === 0

test('a copy needs 1.2 times its size in free space', { skip: !isRoot }, async (t) => {
  const folder = await t.tmp()
  const from = writeState(folder)
  writeFileSync(join(from, 'large'), Buffer.alloc(900 * 1_024))
  const disk = join(folder, 'disk')
  mkdirSync(disk)
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', disk])
  try {
    const into = join(disk, 'into')
    const result = await copyState(from, into, { isSourceStable: false, methods: ['copy'] })
    t.ok(
      reasonOf(result).startsWith('the state cannot be copied: copy: it needs 1.1 MB of free disk'),
      reasonOf(result)
    )
    t.alike(readdirSync(disk), [])
  } finally {
    execFileSync('umount', [disk])
  }
})

test('an overlay on stopped state captures all writes of a jail', { skip }, async (t) => {
  const folder = await t.tmp()
  const from = writeState(folder)
  if (jail.tag === 'none' || !(await canOverlay(folder))) return skipTest(t, 'needs overlayfs')
  truncateSync(join(from, 'a'), 64 * MIB)
  if (isRoot) {
    const other = await copyState(from, join(folder, 'other'), {
      isSourceStable: true,
      methods: ['overlay']
    })
    t.ok(reasonOf(other).endsWith('the files do not belong to the jail user'), reasonOf(other))
    execFileSync('chown', ['-R', '65534:65534', from])
  }
  const start = clock.steadyMs()
  const result = await copyState(from, join(folder, 'into'), {
    isSourceStable: true,
    methods: ['overlay']
  })
  t.comment(`layer over 64 MiB: ${Math.round(clock.steadyMs() - start)} ms`)
  if (result.tag !== 'copied' || result.copy.layer === null) return t.fail(reasonOf(result))
  const { path, layer } = result.copy
  const node = await nodeMounts()
  const end = await runJailSession(
    jail.jail,
    {
      argv: [
        'sh',
        '-c',
        'cat /state/deep/er/b; echo new > /state/new; rm /state/deep/er/b; ls /state'
      ],
      cwd: '/tmp',
      readOnly: [],
      writable: [],
      env: new Map([['PATH', node.path]]),
      tmpBytes: MIB,
      links: [],
      overlays: [{ lower: path, ...layer, at: '/state' }],
      network: 'loopback'
    },
    { onBegin: () => undefined, onLine: () => undefined }
  )
  t.is(readFileSync(join(layer.upper, 'new'), 'utf8'), 'new\n')
  t.is(readFileSync(join(from, 'deep/er/b'), 'utf8'), 'two', 'the lower layer is unchanged')
  t.absent(existsSync(join(from, 'new')))
  t.is(end.output, 'twoa\ndeep\nnew\n')
  // Overlayfs leaves a folder with mode 000, which removal must handle.
  await realDisk().remove(join(folder, 'into'))
  t.absent(existsSync(join(folder, 'into')))
})

test('a freeze must be acknowledged, and the copy must finish within it', async (t) => {
  const folder = await t.tmp()
  const from = writeState(folder)
  const calls: string[] = []
  const app = (acknowledges: boolean, waitMs = 0) => ({
    freeze: async () => {
      calls.push('freeze')
      await Promise.resolve()
      return acknowledges
    },
    thaw: async () => {
      calls.push(`thaw ${waitMs}`)
      await Promise.resolve()
    }
  })
  const stopped = { ...clock, steadyMs: () => 0 }
  const take = async (name: string, options: object) =>
    await takeSnapshot(stopped, from, join(folder, name), {
      asked: 'freeze',
      app: null,
      ...options
    })
  const frozen = await take('one', { app: app(true) })
  t.alike([frozen.tag, frozen.consistency], ['copied', 'freeze'])
  const silent = await take('two', { app: app(false) })
  t.is(reasonOf(silent), 'the app did not confirm the freeze')
  t.alike(calls, ['freeze', 'thaw 0', 'freeze', 'thaw 0'], 'the app is thawed in both cases')
  const still = await take('three', {})
  t.alike([still.tag, still.consistency], ['copied', 'still'], 'a stopped app needs no freeze')
  const crash = await take('four', { asked: 'crash', app: app(true) })
  t.alike([crash.tag, crash.consistency], ['copied', 'crash'])
  t.is(calls.length, 4, 'a crash-consistent copy does not freeze')
  let ms = 0
  const slow = { ...clock, steadyMs: () => (ms += 600) }
  const late = await takeSnapshot(slow, from, join(folder, 'five'), {
    asked: 'freeze',
    app: app(true)
  })
  t.is(late.tag, 'copied', 'within the second')
  const later = { ...clock, steadyMs: () => (ms += 1_100) }
  const missed = await takeSnapshot(later, from, join(folder, 'six'), {
    asked: 'freeze',
    app: app(true)
  })
  t.is(reasonOf(missed), 'the copy took 1100 ms, but a freeze lasts 1000 ms')
})
