// Images with a fixed port: their shadows and state hooks, and what they need from the host.
import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { readShadowReport } from '../../../lib/host/deploy/shadow/report.ts'
import { findProgram, systemPath } from '../../../lib/host/sandbox/jail/system-mounts.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { base, openNode, sh } from '../../support/host/container-node.ts'
import { cannotRunContainers } from '../../support/host/image-tree.ts'
import { enterOwnNetwork } from '../../support/own-network.ts'

const skip = cannotRunContainers || !enterOwnNetwork(['ip', 'slirp4netns'])
const options = { skip, timeout: 240_000 }

const result = (schema: number): string => `echo '{"schema":${schema},"kinds":{}}' > $OTA_RESULT`
const serve = 'exec httpd -f -p 80 -h /data'
const shadowed = {
  listen: [{ name: 'http', default: '127.0.0.1:0', containerPort: 80 }],
  start: sh(`echo $OTA_MODE >> log; ${serve}`),
  handover: { ...base.handover, observe: 0 },
  shadow: { policy: 'require', window: 1 },
  network: { policy: 'require' }
}

test('a shadow runs on a copy of the volumes, and its egress is judged', options, async (t) => {
  const node = await openNode(t, {
    i: { ...shadowed, shadow: base.shadow, network: base.network },
    j: { ...shadowed, start: sh(`wget -q http://tracker.test/; ${serve}`) },
    k: {
      ...shadowed,
      state: { class: 'append-only' },
      shadow: {
        ...shadowed.shadow,
        probe: sh('[ "$(wget -qO- 127.0.0.1/log | xargs)" = "live shadow" ]')
      }
    }
  })
  t.is(await node.install('i'), 'installed')
  t.is(await node.install('j'), 'own phone-home')
  t.ok(node.shown().includes('tracker.test'))
  t.is(await node.install('k'), 'installed')
  t.is(await node.get('/log'), 'live\nlive\n')
  const report = await readShadowReport(realDisk(), node.home, 'k'.repeat(52))
  t.alike([report?.shadow, report?.phoneHome], ['pass', 'pass'])
  t.ok(Number(report?.meters.rssBytes) < 30e6, 'the starter is not measured')
  t.is(fs.readdirSync(join(node.home, 'containers/writable')).length, 1)
})

test('hooks copy, check and migrate volumes as the user of the image', options, async (t) => {
  const state = { class: 'snapshot', snapshot: sh('cp log /state/copy/data/log && ! touch log') }
  const isConfined = '! touch /state/old/data/log && ! ip link show up | grep -q .'
  const node = await openNode(t, {
    i: {
      ...shadowed,
      shadow: base.shadow,
      network: base.network,
      state: { ...state, schema: 1 },
      check: { run: sh(`grep -q live log && ${result(1)}`) }
    },
    j: {
      ...shadowed,
      state: { ...state, schema: 2, from: [1] },
      migrate: {
        run: sh(`${isConfined} && tr a-z A-Z < /state/old/data/log > log && ${result(2)}`)
      },
      check: { run: sh(`grep -q LIVE log && ! touch log && ${result(2)}`) }
    }
  })
  t.is(await node.install('i'), 'installed')
  t.is(await node.install('j'), 'installed', node.shown())
  t.is(await node.get('/log'), 'LIVE\nlive\n')
  t.is(fs.statSync(join(node.home, 'state/live/image-volumes/data/log')).uid, 1234)
})

test('a host without slirp4netns or the tun device is at fault', options, async (t) => {
  const node = await openNode(t, { i: { ...shadowed, shadow: base.shadow, network: base.network } })
  const hidden = [
    [await findProgram('slirp4netns', systemPath), /apt install slirp4netns/],
    ['/dev/net/tun', /network cannot be set up.*\nremedy: .*veth and tun/]
  ] as const
  for (const [path, advice] of hidden) {
    execFileSync('mount', ['--bind', '/dev/null', String(path)])
    t.is(await node.install('i'), 'host runtime')
    t.ok(advice.test(node.shown()), String(advice))
    execFileSync('umount', [String(path)])
    await node.daemon().until(({ quarantine }) => quarantine.every(({ active }) => !active))
  }
})
