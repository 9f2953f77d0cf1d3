// Image releases under a real launcher and deployer, with `[app] user`.
import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { MIB } from '../../../lib/core/base/units.ts'
import { findProgram, systemPath } from '../../../lib/host/sandbox/jail/system-mounts.ts'
import { readChildren, readStat } from '../../../lib/host/system/proc.ts'
import { cannotRunContainers } from '../../support/host/image-tree.ts'
import { base, openNode, sh } from '../../support/host/container-node.ts'
import { enterOwnNetwork } from '../../support/own-network.ts'
import { until } from '../../support/wait.ts'

const options = { skip: cannotRunContainers || !enterOwnNetwork(['mount']), timeout: 240_000 }

test('a verify command runs inside the container, as its user', options, async (t) => {
  const verify = { run: sh('wget -qO- 127.0.0.1:${PORT}/log; echo $(id -un) $COLOUR; exit 4') }
  const peer = {
    address: sh('echo noise >&2; id -un'),
    run: sh('test "$OTA_PEER $COLOUR" = "a,b=c blue"')
  }
  const node = await openNode(t, { i: { verify: { ...verify, peer } } })
  t.is(await node.install('i'), 'installed')
  const release = 'i'.repeat(52)
  const { folders, failures } = node.daemon().deployer
  const result = await folders.verifyCommand.run(release, release, new AbortController().signal)
  t.is(result?.failure, 'exited with code 4')
  t.is(failures.all.at(-1)?.output, 'i\nweb blue\n')
  const { signal } = new AbortController()
  t.alike(await folders.peerCommands.address(release, signal), { address: 'web', failure: null })
  t.alike(await folders.peerCommands.test(release, 'a,b=c', signal), { failure: null })
})

test('a volume survives upgrades, a rollback, a crash and a restart', options, async (t) => {
  const node = await openNode(t, {
    i: {},
    j: { start: sh('echo j >> log; cat /etc/no-such-file; exit 3') },
    k: {
      release: { run: sh('echo $(id -un) $COLOUR $(cat $KEY_FILE) {state} >> log') },
      health: { probe: { command: sh('wget -qO /tmp/probed 127.0.0.1:$PORT/log') }, interval: 5 }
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

test(
  'an isolated image keeps its PORT, and waits for what the operator must allow',
  options,
  async (t) => {
    const isolated = {
      image: { isolated: true },
      listen: [{ name: 'http', default: '127.0.0.1:0', containerPort: 80 }],
      env: { PORT: '3000', HOME: '/data' },
      release: { run: sh('ls /sys/class/net | xargs >> log') },
      start: sh('echo $PORT $HOME >> log; exec httpd -f -p $(hostname -i):80 -h /data')
    }
    const node = await openNode(t, {
      i: isolated,
      j: { ...isolated, image: { isolated: true, capabilities: ['NET_ADMIN'] } }
    })
    t.is(await node.install('i'), 'installed')
    t.is(await node.get('/log'), 'eth0 lo upswell-proxy\n3000 /data\n')
    t.is(await node.install('j'), 'host denied')
    t.ok(node.shown().includes('allowContainer = ["NET_ADMIN"]'))
  }
)

const job = (version: string) =>
  sh(
    `trap 'sleep 1; echo ${version} ends >> jobs; exit' INT; echo ${version} $(id -u) $COLOUR $(ls /sys/class/net) >> jobs; while :; do sleep 0.1; done`
  )

test('each worker or scheduled job has a container, and finishes its job', options, async (t) => {
  const health = { probe: { command: sh('echo $OTA_PROCESS $COLOUR > probed') } }
  const worker = { stop: { signal: 'SIGINT' }, health }
  const node = await openNode(t, {
    i: { processes: { worker: { ...worker, start: job('i') } } },
    j: {
      image: { isolated: true },
      listen: [{ name: 'http', default: '127.0.0.1:0', containerPort: 80 }],
      start: sh('exec httpd -f -p 80 -h /data'),
      processes: { worker: { ...worker, start: job('j'), user: 'root', env: { COLOUR: 'red' } } }
    }
  })
  const path = join(node.home, 'state/live/image-volumes/data/jobs')
  const jobs = () => (fs.existsSync(path) ? fs.readFileSync(path, 'utf8').trim().split('\n') : [])
  t.is(await node.install('i'), 'installed')
  await until(() => jobs().length === 1)
  t.is(await node.install('j'), 'installed')
  await until(() => jobs().length === 3)
  t.ok(jobs()[0]?.startsWith('i 1234 blue'))
  t.alike(jobs().slice(1).toSorted(), ['i ends', 'j 0 red eth0 lo upswell-proxy'])
  const probed = join(path, '../probed')
  await until(() => fs.existsSync(probed) && fs.readFileSync(probed, 'utf8') === 'worker red\n')
  await until(() => fs.readdirSync(join(node.home, 'containers/writable')).length === 2)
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

test('a missing runc is a fault of the host', options, async (t) => {
  const node = await openNode(t, { i: {} })
  const retried = async () =>
    await node.daemon().until(({ quarantine }) => quarantine.every(({ active }) => !active))
  const runc = (await findProgram('runc', systemPath)) ?? ''
  execFileSync('mount', ['--bind', '/dev/null', runc])
  t.is(await node.install('i'), 'host runtime')
  t.ok(/"runc", which is not installed\nremedy: .*apt install runc/.test(node.shown()))
  execFileSync('umount', [runc])
  await retried()

  t.is(await node.install('i'), 'installed')

  execFileSync('mount', ['--bind', '/dev/null', runc])
  const { slots, routed } = await node.daemon().deployer.view()
  process.kill(slots[routed ?? 'a']?.pid ?? NaN, 'SIGKILL')
  await node.daemon().until(() => node.shown().includes('apt install runc'))
  t.alike(fs.readdirSync(join(node.home, 'containers/writable')), [], 'removal needs no runc')
  execFileSync('umount', [runc])
  await node.settled()
})
