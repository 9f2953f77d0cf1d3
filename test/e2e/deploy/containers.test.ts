// Image releases under a real launcher and deployer, with `[app] user`.
import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { MIB } from '../../../lib/base/units.ts'
import { failureRows } from '../../../lib/cli/node/views/failures.ts'
import { runtimeFolder } from '../../../lib/host/container/job.ts'
import { Launcher } from '../../../lib/host/launcher/launcher.ts'
import { createHome, withHomeAccess } from '../../../lib/host/sandbox/privileges/home-access.ts'
import { findProgram, systemPath } from '../../../lib/host/sandbox/jail/system-mounts.ts'
import { readChildren, readStat } from '../../../lib/host/system/proc.ts'
import { busyboxFiles, cannotRunContainers, writeImageTree } from '../../support/host/image-tree.ts'
import { local, requestApp } from '../../support/host/live-app.ts'
import { TestDaemon, type CustomRelease } from '../../support/host/test-daemon.ts'
import { enterOwnNetwork } from '../../support/own-network.ts'
import { removeTree } from '../../support/remove-tree.ts'

const options = { skip: cannotRunContainers || !enterOwnNetwork(['mount']), timeout: 240_000 }
const sh = (script: string): readonly string[] => ['sh', '-c', script]
const serve = 'exec httpd -f -p 127.0.0.1:$PORT -h /data'

const base = {
  ota: 1,
  name: 'app',
  image: {},
  listen: [{ name: 'http', default: '127.0.0.1:0' }],
  health: { probe: { http: 'http:/log' }, interval: 0.2, badFor: 20 },
  handover: { class: 'exclusive', proxy: 'bytes', linger: 0, warm: 0, observe: 1 },
  state: { class: 'external' },
  shadow: { policy: 'off' },
  network: { policy: 'off' }
}

/** A node whose releases are named by one letter, and differ from `base` as given. */
async function openNode(t: TestContext, releases: Readonly<Record<string, object>>) {
  const folder = await t.tmp()
  const home = join(folder, 'a:b, "c"')
  await createHome(home)
  const laid = new Map<string, CustomRelease>()
  for (const [letter, ota] of Object.entries(releases)) {
    const tree = join(folder, letter)
    const data = { data: { folder: true, uid: 1234 }, 'data/log': { text: '', uid: 1234 } } as const
    writeImageTree(
      tree,
      { ...busyboxFiles(), ...data },
      {
        cmd: sh(`echo ${letter} >> log; ${serve}`),
        env: ['LD_LIBRARY_PATH=/lib', 'COLOUR=red'],
        user: 'web',
        workdir: '/data',
        volumes: ['/data']
      }
    )
    fs.writeFileSync(join(tree, 'ota.json'), JSON.stringify({ ...base, ...ota }))
    laid.set(letter.repeat(52), { folder: tree, kind: 'code' })
  }
  const user = await withHomeAccess({ name: 'app', uid: 4711, gid: 4712 }, home)
  const env = { COLOUR: 'blue', KEY_FILE: join(home, 'config', 'key') }
  fs.mkdirSync(join(home, 'config'))
  fs.writeFileSync(env.KEY_FILE, 'secret', { mode: 0o600 })
  const start = async () => {
    const launcher = new Launcher({ home, user, daemon: ['sleep', '600'] }, () => undefined)
    await launcher.start()
    return {
      launcher,
      daemon: await TestDaemon.open(home, { laid, user, local: { ...local, env } })
    }
  }
  const stop = async (): Promise<void> => {
    await running.daemon.close()
    await running.launcher.stop()
  }
  let running = await start()
  t.teardown(
    async () => {
      await stop()
      removeTree(runtimeFolder(home))
    },
    { order: -1 }
  )
  const settled = async () =>
    await running.daemon.until(({ op, pointer, slots }) => {
      const used = [slots.a, slots.b].flatMap((slot) => slot?.status ?? [])
      return op === null && used.join() === (pointer === null ? '' : 'healthy')
    })
  return {
    home,
    daemon: () => running.daemon,
    settled,
    get: async (path: string) => await requestApp(running.daemon, path),
    shown: () =>
      failureRows(running.daemon.deployer.failures.all)
        .map(([, text]) => text)
        .join('\n'),
    /** Returns `installed`, or who is blamed and why. */
    async install(letter: string): Promise<string> {
      const { daemon } = running
      const [release, opsBefore] = [letter.repeat(52), daemon.state?.lastOp ?? 0]
      // It does not return if the release fails before its turn.
      void daemon.upgradeTo(release)
      await daemon.until(({ lastOp }) => lastOp > opsBefore)
      const { quarantine } = await settled()
      const entry = quarantine.find((item) => item.active && item.release === release)
      return entry === undefined ? 'installed' : `${entry.why} ${entry.code}`
    },
    async restart(): Promise<void> {
      await stop()
      running = await start()
      await settled()
    }
  }
}

test('a volume survives upgrades, a rollback, a crash and a restart', options, async (t) => {
  const node = await openNode(t, {
    i: {},
    j: { start: sh('echo j >> log; cat /etc/no-such-file; exit 3') },
    k: {
      release: { run: sh('echo $(id -un) $COLOUR $(cat $KEY_FILE) {state} >> log') },
      health: { probe: { command: sh('wget -qO /tmp/probed 127.0.0.1:$PORT/log') }, interval: 1 }
    }
  })
  t.is(await node.install('i'), 'installed')
  t.is(await node.install('j'), 'own exit', "a file missing in the image is not the host's")
  t.ok(/code 3.*no-such-file/s.test(node.shown()))
  t.is(await node.install('k'), 'installed')
  const history = 'i\nj\ni\nweb blue secret /upswell/state\nk\n'
  t.is(await node.get('/log'), history)

  const { slots, routed } = await node.daemon().deployer.view()
  const starter = slots[routed ?? 'a']?.pid ?? NaN
  const [init = NaN] = readChildren(starter)
  process.kill(starter, 'SIGKILL')
  await node.daemon().until((state) => state.slots[state.live]?.status !== 'healthy')
  await node.settled()
  t.absent(readStat(init)?.isRunning, 'the container does not outlive its starter')

  await node.restart()
  t.is(await node.get('/log'), `${history}k\nk\n`)
  t.is(fs.statSync(join(node.home, 'state/live/image-volumes/data/log')).uid, 1234)
  const list = (path: string): readonly string[] => fs.readdirSync(join(node.home, path))
  t.is(list('containers/writable').length, 1)
  t.alike(
    list('containers/layers'),
    list('versions').filter((name) => !name.includes('.'))
  )
})

test('an app gets its socket and control stream, and its limit', options, async (t) => {
  const check = '[ $LISTEN_PID = $$ ] && [ -S /proc/self/fd/3 ] && echo READY=1 >&$OTA_FD'
  const answer = 'read line <&$OTA_FD; echo OTA_STATE=primary >&$OTA_FD; read line <&$OTA_FD'
  const node = await openNode(t, {
    i: {
      level: 2,
      start: sh(`${check}; ${answer}`),
      handover: { ...base.handover, proxy: 'off' },
      health: { probe: { alive: 1 }, interval: 0.2 }
    },
    j: { start: sh('exec dd if=/dev/zero of=/dev/null bs=2000M'), limits: { memory: 64 * MIB } }
  })
  t.is(await node.install('i'), 'installed')
  t.is(await node.install('j'), 'own over-limit')
})

test('a missing runc and an old launcher are faults of the host', options, async (t) => {
  const node = await openNode(t, { i: {} })
  const retried = async () =>
    await node.daemon().until(({ quarantine }) => quarantine.every(({ active }) => !active))
  const runc = (await findProgram('runc', systemPath)) ?? ''
  execFileSync('mount', ['--bind', '/dev/null', runc])
  t.is(await node.install('i'), 'host runtime')
  t.ok(/"runc", which is not installed\nremedy: .*apt install runc/.test(node.shown()))
  execFileSync('umount', [runc])
  await retried()

  const launch = join(node.home, 'run', 'launch.json')
  fs.writeFileSync(launch, fs.readFileSync(launch, 'utf8').replace(',"containers":true', ''))
  t.is(await node.install('i'), 'host runtime')
  t.ok(/launcher is too old.*\nremedy: .*restart ota-node/.test(node.shown()))
  await node.restart()
  await retried()
  t.is(await node.install('i'), 'installed')
})
