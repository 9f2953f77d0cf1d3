/** Isolation and resource limits of the sandbox, for each available backend. */
import { execFileSync, spawn } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import test from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import { toText } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { MIB } from '../../../../lib/core/base/units.ts'
import { findJail, runJailed, type Jail } from '../../../../lib/host/sandbox/jail/jail.ts'
import type { JailExit, JailJob } from '../../../../lib/host/sandbox/jail/job.ts'
import { nodeMounts } from '../../../../lib/host/sandbox/jail/node-mounts.ts'
import { isIsolated } from '../../../../lib/host/sandbox/egress/isolation.ts'
import { listenOnFreePort } from '../../../support/ports.ts'

const limits = {
  timeMs: 20_000,
  memoryBytes: 1_024 * MIB,
  tmpBytes: 8 * MIB,
  fileBytes: 8 * MIB,
  outputBytes: 64 * 1_024,
  processes: 64
}

const jails = [
  await findJail({ kinds: ['bwrap'] }),
  await findJail({ kinds: ['unshare'] })
].flatMap((item) => (item.tag === 'jail' ? [item.jail] : []))
/** Containers and hardened kernels may not allow namespaces. */
const skip = jails.length === 0

async function inJail(jail: Jail, job: Partial<JailJob>): Promise<JailExit> {
  const base = { cwd: '/tmp', readOnly: [], writable: [], env: new Map(), limits, argv: [] }
  return await runJailed(jail, { ...base, ...job })
}

/** A job that runs `script` with this process's Node, which may be outside the system folders. */
async function nodeJob(script: string): Promise<Partial<JailJob>> {
  const { path, places } = await nodeMounts()
  return { argv: ['node', '-e', script], readOnly: places, env: new Map([['PATH', path]]) }
}

async function shell(jail: Jail, script: string, more: Partial<JailJob> = {}): Promise<string> {
  const end = await inJail(jail, { argv: ['sh', '-c', script], ...more })
  return toText(end.output)
}

test('a jail shows a read-only system, its own folders and nothing else', { skip }, async (t) => {
  for (const jail of jails) {
    const folder = await t.tmp()
    for (const name of ['shown', 'work']) mkdirSync(join(folder, name))
    writeFileSync(join(folder, 'shown/a b'), 'read me')
    writeFileSync(join(folder, 'secret'), 'key', { mode: 0o644 })
    const readOnly = [{ path: join(folder, 'shown'), at: '/shown' }]
    const writable = [{ path: join(folder, 'work'), at: '/work' }]
    const mounts = { readOnly, writable, cwd: '/work' }
    const listed = await shell(jail, 'ls /; pwd; cat "/shown/a b"; echo done > made', mounts)
    t.alike(
      listed.split('\n').filter((name) => ['home', 'root', 'var', 'sys', 'run'].includes(name)),
      [],
      jail.kind
    )
    t.is(listed.slice(-13), '/work\nread me')
    t.is(readFileSync(join(folder, 'work/made'), 'utf8'), 'done\n')
    const tried = [
      'echo x > /shown/b',
      'echo x > /x',
      'echo x > /usr/x',
      'echo x > /etc/passwd',
      `cat ${folder}/secret`,
      'cat /etc/shadow',
      'grep -q OTA_TEST /proc/*/environ',
      'cat /root/.ssh/id_ed25519 ~/.config/upswell/keys/*',
      'mount -o remount,bind,rw /shown && echo x > /shown/b',
      'mount -t tmpfs x /usr'
    ]
    process.env['OTA_TEST_SECRET'] = 'secret'
    for (const script of tried) {
      const { exit } = await inJail(jail, { argv: ['sh', '-c', script], ...mounts })
      t.ok(exit !== 0, `${jail.kind}: ${script}`)
    }
    delete process.env['OTA_TEST_SECRET']
    t.alike(readdirSync(join(folder, 'shown')), ['a b'])
    t.absent(existsSync('/usr/x'))
  }
})

test(
  'a jail has no network, not even loopback, and none of our environment',
  { skip },
  async (t) => {
    const server = createServer((socket) => socket.end('in'))
    const port = await listenOnFreePort(server)
    process.env['OTA_TEST_SECRET'] = 'secret'
    try {
      for (const jail of jails) {
        const connect = `require('net').connect(${port}, '127.0.0.1')
        .on('connect', () => console.log('in')).on('error', (e) => console.log(e.code))`
        const result = await inJail(jail, await nodeJob(connect))
        t.ok(/^E[A-Z]+$/m.test(toText(result.output)), 'the connection fails')
        t.ok(isIsolated(await shell(jail, 'cat /proc/net/dev')), 'no interface leads outside')
        const env = await shell(jail, 'env', { env: new Map([['GIVEN', 'a=b c']]) })
        const names = env.split('\n').map((line) => line.split('=')[0])
        const expected = ['', 'GIVEN', 'PATH', 'PWD']
        t.alike(new Set(names), new Set(expected), 'the shell adds PWD')
        t.ok(env.includes('GIVEN=a=b c'))
        const identity = await shell(jail, 'id -u; ls -1 /proc | grep -c "^[0-9]"')
        const [uid, processes] = identity.split('\n').map(Number)
        t.is(uid, 65_534)
        t.ok((processes ?? 99) < 10, `${processes} processes are seen`)
      }
    } finally {
      delete process.env['OTA_TEST_SECRET']
      server.close()
    }
  }
)

test('a hook in a jail can open /dev/stdout and /dev/stderr', { skip }, async (t) => {
  for (const jail of jails) {
    const argv = ['sh', '-ec', 'cat /dev/stdin; echo out >/dev/stdout; echo err >/dev/stderr']
    const end = await inJail(jail, { argv, opensOutput: true })
    t.alike([end.exit, toText(end.stdout), end.output.length], [0, 'out\n', 8], jail.kind)
  }
})

test('a jail gets none of the files that this process inherited', { skip }, async (t) => {
  const secret = join(await t.tmp(), 'passphrase')
  writeFileSync(secret, 'secret')
  const module = import.meta.resolve('../../../../lib/host/sandbox/jail/jail.js')
  for (const jail of jails) {
    const code = `
      import { findJail, runJailed } from '${module}'
      const { jail } = await findJail({ kinds: ['${jail.kind}'] })
      const argv = ['sh', '-c', 'for fd in /proc/$$/fd/*; do readlink $fd; done']
      const limits = ${JSON.stringify(limits)}
      const job = { cwd: '/tmp', readOnly: [], writable: [], env: new Map(), limits, argv }
      process.stdout.write((await runJailed(jail, job)).output)`
    const script = 'exec "$1" --input-type=module -e "$2" 63<"$0"'
    const open = execFileSync('bash', ['-c', script, secret, process.execPath, code]).toString()
    const files = open.split('\n').filter((line) => line !== '' && line !== '/dev/null')
    t.alike(
      files.map((line) => line.split(':')[0]),
      ['socket', 'socket'],
      'only its output'
    )
  }
})

test('a jail reports the exit status and kills remaining children', { skip }, async (t) => {
  for (const jail of jails) {
    const seven = await inJail(jail, { argv: ['sh', '-c', 'echo out; echo err >&2; exit 7'] })
    t.alike([seven.exit, seven.signal, toText(seven.stdout)], [7, null, 'out\n'])
    t.ok(toText(seven.output).includes('err\n'))
    const killed = await inJail(jail, { argv: ['sh', '-c', 'kill -9 $$'] })
    t.alike([killed.exit, killed.signal], [null, 'SIGKILL'])
    t.is((await inJail(jail, { argv: ['no-such-program'] })).exit, 127)
    const left = await inJail(jail, {
      argv: ['sh', '-c', 'sleep 1000 & setsid sleep 1000 & exit 0']
    })
    t.is(left.exit, 0, 'does not wait for background processes')
  }
})

test('time, process, output, memory and file limits are enforced', { skip }, async (t) => {
  for (const jail of jails) {
    const hung = await inJail(jail, {
      argv: ['sh', '-c', 'trap "" TERM INT; setsid sleep 1000 & sleep 1000'],
      limits: { ...limits, timeMs: 500 }
    })
    t.alike([hung.timedOut, hung.exit, hung.signal], [true, null, 'SIGKILL'])
    const forked = await inJail(jail, {
      // The shell exits when it cannot fork.
      argv: ['sh', '-c', 'for i in $(seq 1000); do sleep 1000 & done'],
      limits: { ...limits, processes: 32 }
    })
    t.ok(forked.exit !== 0 && toText(forked.output).toLowerCase().includes('fork'), 'no more forks')
    const loud = await inJail(jail, {
      argv: ['head', '-c', '1000000000', '/dev/zero'],
      limits: { ...limits, outputBytes: 100_000 }
    })
    t.alike([loud.overflowed, loud.output.byteLength, loud.exit], [true, 100_000, null])
    const greedy = await nodeJob('fs.writeSync(1, "started"); Buffer.alloc(900e6, 1)')
    const overMemory = await inJail(jail, {
      ...greedy,
      limits: { ...limits, memoryBytes: 512 * MIB }
    })
    t.ok(overMemory.exit !== 0 && toText(overMemory.stdout) === 'started', 'memory')
    const disk = await inJail(jail, { argv: ['sh', '-c', 'head -c 20000000 /dev/zero > /tmp/x'] })
    t.ok(disk.exit !== 0, 'tmp and files are bounded')
    const work = await t.tmp()
    const big = await inJail(jail, {
      argv: ['sh', '-c', 'head -c 20000000 /dev/zero > big'],
      writable: [{ path: work, at: '/work' }],
      cwd: '/work'
    })
    t.ok(big.exit !== 0, 'one file is bounded')
  }
})

test('other processes of the same user do not count against a jail', { skip }, async (t) => {
  const isRoot = process.getuid?.() === 0
  const many = 'for i in $(seq 100); do sleep 1000 & done; echo all; wait'
  const user = isRoot ? { uid: 65_534, gid: 65_534 } : {}
  const others = spawn('sh', ['-c', many], {
    ...user,
    detached: true,
    stdio: ['ignore', 'pipe', 'ignore']
  })
  try {
    await new Promise((resolve) => others.stdout.once('data', resolve))
    for (const jail of jails) {
      if (isRoot) {
        const { hasOwnProcessLimit, ...shared } = jail
        const argv = ['cat', '/proc/self/limits']
        const result = await inJail(shared, { argv, limits: { ...limits, processes: 2_000 } })
        const max = /^Max processes +(\d+)/m.exec(toText(result.output))?.[1]
        t.ok(Number(max) >= 2_100, `shared limit is ${max}`)
        if (hasOwnProcessLimit !== true) continue
      }
      const job = await nodeJob('console.log("begun")')
      const { exit, output } = await inJail(jail, { ...job, limits: { ...limits, processes: 50 } })
      t.alike([exit, toText(output)], [0, 'begun\n'], jail.kind)
    }
  } finally {
    process.kill(-(others.pid ?? 0), 'SIGKILL')
  }
})

test('a jail dies with its parent process', { skip }, async (t) => {
  for (const { kind } of jails) {
    const work = await t.tmp()
    const finder = new URL('../../../../lib/host/sandbox/jail/jail.js', import.meta.url).href
    const runner = new URL('../../../../lib/host/sandbox/jail/jail.js', import.meta.url).href
    const code = `import { findJail } from '${finder}'
      import { runJailed } from '${runner}'
      const { jail } = await findJail({ kinds: ['${kind}'] })
      const script = 'while :; do date +%N > /work/beat; sleep 0.02; done'
      await runJailed(jail, { argv: ['sh', '-c', script], cwd: '/work', readOnly: [],
        writable: [{ path: '${work}', at: '/work' }], env: new Map(),
        limits: ${JSON.stringify(limits)} })`
    const child = spawn(process.execPath, ['--input-type=module', '-e', code], { stdio: 'inherit' })
    while (!existsSync(join(work, 'beat'))) await sleep(20)
    child.kill('SIGKILL')
    await new Promise((resolve) => child.once('close', resolve))
    // Wait for the signal to propagate and the heartbeat to stop.
    let before = ''
    for (let same = 0, poll = 0; same < 10 && poll < 200; poll++) {
      await sleep(30)
      const beat = readFileSync(join(work, 'beat'), 'utf8')
      same = beat === before ? same + 1 : 0
      before = beat
      if (poll === 199) t.fail(`${kind}: still running`)
    }
    t.pass(kind)
  }
})

test('a missing or ineffective jail is reported as unavailable', async (t) => {
  const none = await findJail({ path: '/nonexistent' })
  t.is(none.tag, 'none')
  t.ok(none.tag === 'none' && none.why.includes('unshare is not installed'))
  // Fake tools that fail, or run the command without isolation.
  const folder = await t.tmp()
  const log = join(folder, 'ran')
  const failScript = 'echo not here; exit 1'
  writeFileSync(join(folder, 'unshare'), `#!/bin/sh\ntouch ${log}\n${failScript}\n`, {
    mode: 0o755
  })
  writeFileSync(join(folder, 'setpriv'), '#!/bin/sh\nshift 2\nexec "$@"\n', { mode: 0o755 })
  const refused = await findJail({ path: `${folder}:/usr/bin:/bin`, kinds: ['unshare'] })
  t.is(refused.tag === 'none' && refused.why, 'unshare: cannot create the jail: not here')
  t.ok(existsSync(log))
  writeFileSync(
    join(folder, 'unshare'),
    '#!/bin/sh\nwhile [ "$1" != -- ]; do shift; done; shift; exec "$@"\n',
    { mode: 0o755 }
  )
  const unisolated = await findJail({ path: `${folder}:/usr/bin:/bin`, kinds: ['unshare'] })
  t.is(unisolated.tag === 'none' && unisolated.why, 'unshare: the isolation check failed')
})

test('a jail fails if a folder to mount is missing', { skip }, async (t) => {
  const jail = jails[0]!
  const folder = await t.tmp()
  try {
    await inJail(jail, { argv: ['true'], readOnly: [{ path: join(folder, 'no'), at: '/no' }] })
    t.fail('expected an error')
  } catch (error) {
    t.ok(isOtaError(error, 'CANNOT_BUILD'))
  }
})
