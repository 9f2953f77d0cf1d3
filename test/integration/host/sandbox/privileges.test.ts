// Privilege dropping and resource limits for apps, and the launcher's spawn policy.
import { execFile, spawn } from 'node:child_process'
import { chmod, chown, mkdir, readFile, rename, stat, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import test from 'brittle'
import { array, assert, constantFrom, property } from 'fast-check'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import {
  listenViolation,
  spawnViolation,
  type SpawnRequest
} from '../../../../lib/host/sandbox/privileges/launcher-policy.ts'
import * as cgroup from '../../../../lib/host/sandbox/privileges/cgroup.ts'
import {
  dropPrivileges,
  detectConfinement,
  execErrno
} from '../../../../lib/host/sandbox/privileges/drop.ts'
import {
  checkPathIsSafe,
  chownFolder
} from '../../../../lib/host/sandbox/privileges/safe-folders.ts'
import {
  enforcedLimits,
  noLimits,
  stricter,
  type ConfinementSupport
} from '../../../../lib/host/sandbox/privileges/limits.ts'
import { findUser } from '../../../../lib/host/sandbox/privileges/app-user.ts'
import { skipTest } from '../../../support/skip.ts'

const isRoot = process.getuid?.() === 0
const app = { name: 'app', uid: 4711, gid: 4712 }
const capabilities: ConfinementSupport = {
  cgroup: null,
  setpriv: '/usr/bin/setpriv',
  prlimit: '/usr/bin/prlimit',
  isRoot: true,
  nofileHard: 4_096,
  codeRangeBytes: 0
}
const request: SpawnRequest = {
  cwd: '/home/x/versions/r1',
  argv: ['node', 'main.js'],
  env: { MODE: 'edge' },
  uid: null,
  gid: null
}
const allowed = { root: '/home/x', user: null, addresses: null }

async function refused(action: Promise<unknown>): Promise<string> {
  try {
    await action
    return 'accepted'
  } catch (error) {
    if (isOtaError(error)) return `${error.code} ${error.message}`
    throw error
  }
}

test('a spawn in a version folder as the configured user is allowed', (t) => {
  t.is(spawnViolation(allowed, request), null)
  const split = { ...allowed, user: { uid: 4711, gid: 4712 } }
  t.is(spawnViolation(split, { ...request, uid: 4711, gid: 4712 }), null)
})

test('a spawn with a wrong folder, user, environment or argv is refused', (t) => {
  const refusal = (change: Partial<SpawnRequest>, by = allowed) =>
    spawnViolation(by, { ...request, ...change }) ?? 'allowed'
  for (const cwd of [
    '/',
    '/home/x',
    '/home/x/versions',
    '/home/x/versions/',
    '/home/xy/versions/r'
  ])
    t.ok(refusal({ cwd }).includes('is not a version folder'), cwd)
  t.ok(refusal({ cwd: '/home/x/versions/r1/../../daemon' }).includes('is not a version folder'))
  t.is(refusal({ uid: 0, gid: 0 }), 'this launcher cannot start programs as another user')
  t.is(refusal({ gid: 0 }), 'this launcher cannot start programs as another user')
  const split = { ...allowed, user: { uid: 4711, gid: 4712 } }
  for (const ids of [{}, { uid: 0, gid: 0 }, { uid: 4711 }, { uid: 4711, gid: 0 }])
    t.ok(refusal(ids, split as never).includes('is not 4711:4712'), JSON.stringify(ids))
  for (const name of ['LD_PRELOAD', 'ld_audit', 'DYLD_INSERT_LIBRARIES', 'NODE_OPTIONS'])
    t.ok(refusal({ env: { [name]: 'x' } }).includes('would load code'), name)
  t.is(refusal({ argv: [] }), 'no program is named')
  t.is(refusal({ argv: [''] }), 'no program is named')
  t.ok(refusal({ argv: Array.from({ length: 300 }, () => 'x') }).includes('at most 256'))
  t.ok(refusal({ argv: ['sh', 'a\0b'] }).includes('zero byte'))
  t.ok(refusal({ env: { A: 'x'.repeat(70_000) } }).includes('too long'))
})

test('only working directories under versions/ are allowed', async (t) => {
  const parts = array(constantFrom('home', 'x', 'versions', '..', '.', 'r1', ''))
  await assert(
    property(parts, (segments) => {
      const cwd = `/${segments.join('/')}`
      if (spawnViolation(allowed, { ...request, cwd }) !== null) return true
      return cwd.startsWith('/home/x/versions/') && !/(^|\/)\.\.?(\/|$)/.test(cwd)
    })
  )
  t.pass('no counterexample')
})

test('a launcher listens only on configured addresses', (t) => {
  t.is(listenViolation(allowed, '0.0.0.0:80'), null, 'unrestricted by default')
  const restricted = { ...allowed, addresses: ['127.0.0.1:8080'] }
  t.is(listenViolation(restricted, '127.0.0.1:8080'), null)
  t.ok(listenViolation(restricted, '0.0.0.0:8080')?.includes('not an address'))
})

test('the user of an app is found by name or number, and is never root', async (t) => {
  const passwd = join(await t.tmp(), 'passwd')
  await writeFile(passwd, 'root:x:0:0::/:/bin/sh\nrelay:x:998:997::/:/bin/false\nbad:x:a:b::/:\n')
  t.alike(await findUser('relay', passwd), { name: 'relay', uid: 998, gid: 997 })
  t.alike(await findUser('4711:4712', passwd), { name: '4711:4712', uid: 4711, gid: 4712 })
  for (const name of ['nobody-here', 'bad', '', '4294967295:1', '-1:2', '5'])
    t.ok((await refused(findUser(name, passwd))).includes('there is no user'), name)
  for (const name of ['root', '0:0', '1000:0', '0:1000'])
    t.ok((await refused(findUser(name, passwd))).includes('is root'), name)
})

test('each limit names its mechanism, and the stricter of two applies', (t) => {
  const want = { memory: 1_000_000, pids: 64, nofile: 9_999 }
  t.alike(enforcedLimits(want, { ...capabilities, cgroup: '/g' }, null), {
    memory: { value: 1_000_000, by: 'cgroup' },
    pids: { value: 64, by: 'cgroup' },
    nofile: { value: 4_096, by: 'prlimit' }
  })
  const nothing = { value: null, by: 'nothing' }
  const shared = enforcedLimits(want, capabilities, null)
  t.alike(shared.pids, nothing, 'prlimit counts per user, so it needs a dedicated user')
  t.alike(enforcedLimits(want, capabilities, app).pids, { value: 64, by: 'prlimit' })
  const bare = { ...capabilities, prlimit: null }
  t.alike(enforcedLimits(want, bare, app), { memory: nothing, pids: nothing, nofile: nothing })
  const both = stricter({ ...noLimits, memory: 5 }, { memory: 7, pids: 3, nofile: null })
  t.alike(both, { memory: 5, pids: 3, nofile: null })
})

test('privileges are dropped before limits are set and the program starts', (t) => {
  const limits = { memory: 1_000, pids: 8, nofile: 64 }
  const { argv, noNewPrivileges } = dropPrivileges(
    ['node', 'x'],
    { user: app, limits },
    capabilities
  )
  const drop = '/usr/bin/setpriv --reuid=4711 --regid=4712 --clear-groups --inh-caps=-all'
  const bound = '/usr/bin/prlimit --core=0:0 --nofile=64:64 --nproc=8:8 --data=1000:1000'
  t.ok(argv.join(' ').startsWith(`${drop} --no-new-privs -- `))
  t.ok(argv.join(' ').endsWith(` ${bound} node x`))
  t.ok(noNewPrivileges)
  const grouped = dropPrivileges(
    ['node'],
    { user: app, limits, group: '/g/slot-a' },
    { ...capabilities, cgroup: '/g' }
  )
  t.alike(grouped.argv.slice(0, 4), [
    '/bin/sh',
    '-c',
    'echo $$ > "$0/cgroup.procs" && exec "$@"',
    '/g/slot-a'
  ])
  t.is(grouped.limits.memory.by, 'cgroup')
  const bare = dropPrivileges(
    ['node'],
    { user: app, limits: noLimits },
    { ...capabilities, setpriv: null }
  )
  t.alike([bare.uid, bare.gid, bare.noNewPrivileges], [4711, 4712, false])
  const nonRoot = dropPrivileges(
    ['node'],
    { user: app, limits: noLimits },
    { ...capabilities, isRoot: false }
  )
  t.is(nonRoot.uid, undefined, 'only root can switch user')
  t.absent(nonRoot.argv.join(' ').includes('--reuid'))
})

test('a started program has no groups or capabilities and has its limits', async (t) => {
  const real = await detectConfinement()
  if (!isRoot || real.setpriv === null || real.prlimit === null) return skipTest(t, 'needs root')
  const limits = { memory: 512 * 1024 * 1024, pids: null, nofile: 256 }
  const script = 'cat /proc/self/status; cat /proc/self/limits'
  const started = dropPrivileges(['/bin/sh', '-c', script], { user: app, limits }, real)
  const [program = '', ...rest] = started.argv
  const { stdout } = await promisify(execFile)(program, rest, { env: started.env })
  const row = (name: string) => new RegExp(`^${name}:?[ \\t]+(.*)$`, 'm').exec(stdout)?.[1] ?? ''
  t.is(row('Uid').replaceAll(/\s+/g, ' '), '4711 4711 4711 4711')
  t.is(row('Gid').replaceAll(/\s+/g, ' '), '4712 4712 4712 4712')
  t.is(row('Groups').trim(), '')
  t.is(row('NoNewPrivs'), '1')
  t.is(Number.parseInt(row('CapEff'), 16), 0)
  t.ok(row('Max open files').startsWith('256'))
  t.ok(row('Max core file size').startsWith('0'))
  t.is(Number.parseInt(row('Max data size')), limits.memory + real.codeRangeBytes)
})

test('the privilege wrappers preserve the pid', async (t) => {
  const real = await detectConfinement()
  const { argv } = dropPrivileges(
    ['/bin/sh', '-c', 'echo $$'],
    { user: null, limits: noLimits },
    real
  )
  const child = spawn(argv[0] ?? '', argv.slice(1), { stdio: ['ignore', 'pipe', 'ignore'] })
  let text = ''
  for await (const part of child.stdout) text += String(part)
  t.is(Number(text), child.pid)
})

test('a missing or non-executable program is detected before the start', async (t) => {
  const cwd = await t.tmp()
  await writeFile(join(cwd, 'plain'), '')
  const check = async (name: string) => await execErrno(name, { cwd, path: '/usr/bin:/bin' })
  t.is(await check('sh'), null)
  t.is(await check('no-such-program'), 'ENOENT')
  t.is(await check('./nothing'), 'ENOENT')
  t.is(await check('./plain'), 'EACCES')
})

test('paths through symlinks or group-writable folders are refused', async (t) => {
  const home = await t.tmp()
  await chmod(home, 0o711)
  const path = join(home, 'state', '1-1')
  await mkdir(path, { recursive: true, mode: 0o700 })
  await chmod(join(home, 'state'), 0o700)
  await checkPathIsSafe(home, path, null)
  await chmod(join(home, 'state'), 0o770)
  t.ok((await refused(checkPathIsSafe(home, path, null))).includes('may be written by group'))
  await chmod(join(home, 'state'), 0o700)
  await rename(path, join(home, 'elsewhere'))
  await symlink(join(home, 'elsewhere'), path)
  t.ok((await refused(checkPathIsSafe(home, path, null))).startsWith('NO_PERMISSION'))
  t.ok((await refused(chownFolder(path, app))).includes('is a link'))
  t.ok((await refused(checkPathIsSafe(home, '/etc', null))).includes('is outside the home'))
  await writeFile(join(home, 'file'), '')
  t.ok((await refused(checkPathIsSafe(home, join(home, 'file'), null))).includes('is not a folder'))
  t.ok((await refused(chownFolder(join(home, 'none'), app))).includes('ENOENT'))
})

test('giving a folder to the app user does not follow links inside it', async (t) => {
  if (!isRoot) return skipTest(t, 'needs root')
  const home = await t.tmp()
  const path = join(home, 'gen')
  await mkdir(path)
  await symlink('/etc/passwd', join(path, 'link'))
  const before = await stat('/etc/passwd')
  await chownFolder(path, app)
  t.alike([(await stat(path)).uid, (await stat(path)).mode & 0o777], [4711, 0o700])
  t.is((await stat('/etc/passwd')).uid, before.uid)
  await checkPathIsSafe(home, path, app)
  t.ok((await refused(checkPathIsSafe(home, path, null))).includes('belongs to user 4711'))
  await chown(home, 5_000, 5_000)
  t.ok((await refused(checkPathIsSafe(home, path, app))).includes('belongs to user 5000'))
})

test('slot cgroups are created only under a delegated cgroup', async (t) => {
  const root = await t.tmp()
  t.is(await cgroup.prepareCgroup(root), null, 'no controllers')
  await writeFile(join(root, 'cgroup.controllers'), 'cpu memory pids\n')
  await writeFile(join(root, 'cgroup.subtree_control'), '')
  t.is(await cgroup.prepareCgroup(root), root)
  t.is(await readFile(join(root, 'cgroup.subtree_control'), 'utf8'), '+memory +pids')
  t.is(await readFile(join(root, 'upswell', 'cgroup.procs'), 'utf8'), String(process.pid))
  const limits = { memory: 4_096, pids: null, nofile: null }
  const slot = (await cgroup.createSlotCgroup(root, 'a', limits)) ?? ''
  t.is(await readFile(join(slot, 'memory.max'), 'utf8'), '4096')
  t.is(await readFile(join(slot, 'pids.max'), 'utf8'), 'max')
  t.is(await cgroup.oomCause(slot), null)
  await writeFile(join(slot, 'memory.oom_control'), 'under_oom 0\noom_kill 1\n')
  await writeFile(join(slot, 'memory.limit_in_bytes'), '1000\n')
  for (const [peak, cause] of Object.entries({ 200: 'machine', 1000: 'own' })) {
    await writeFile(join(slot, 'memory.max_usage_in_bytes'), `${peak}\n`)
    t.is(await cgroup.oomCause(slot), cause, 'under cgroup v1')
  }
  await writeFile(join(slot, 'memory.events'), 'low 0\noom 0\noom_kill 2\n')
  t.is(await cgroup.oomCause(slot), 'machine', 'the group never reached its limit')
  await writeFile(join(slot, 'memory.events'), 'low 0\noom 3\noom_kill 2\n')
  t.is(await cgroup.oomCause(slot), 'own')
  t.ok(await cgroup.killCgroup(slot))
  t.absent(await cgroup.removeCgroup(slot), 'not while something is in it')
  t.is(await cgroup.prepareCgroup(join(root, 'nowhere')), null)
})

const ambient = (names: string) => [`--inh-caps=${names}`, `--ambient-caps=${names}`]

test("the app's user gets the capabilities that the operator grants, and no others", async (t) => {
  if (!isRoot) return skipTest(t, 'needs root')
  const folder = new URL('../../../../lib/host/sandbox/privileges/', import.meta.url).href
  const script = `
    import { withCapabilities } from '${folder}capabilities.js'
    import { outputAs } from '${folder}home-access.js'
    const user = await withCapabilities(${JSON.stringify(app)}, process.argv.slice(1))
    console.log(await outputAs(user, ['sh', '-c', 'id -u; grep CapEff /proc/self/status']))`
  const held = async (unit: readonly string[], ...configured: string[]): Promise<string> => {
    const node = [process.execPath, '--input-type=module', '-e', script, ...configured]
    const { stdout } = await promisify(execFile)('setpriv', [...unit, ...node])
    return stdout.trim().replace(/\s+CapEff:\s+0*(?=.)/, ' ')
  }
  t.is(await held([]), '4711 0')
  t.is(await held([], 'CAP_NET_BIND_SERVICE', 'CAP_KILL'), '4711 420')
  t.is(await held(ambient('+chown'), 'CAP_KILL'), '4711 21')
  t.is(await held(ambient('+chown,+setuid')), '4711 0', "the node's own are not passed on")
  await t.exception(held(['--bounding-set=-kill'], 'CAP_KILL'), /the node lacks CAP_KILL/)
})
