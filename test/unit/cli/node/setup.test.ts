// The decisions of `ota-node setup`. `npm run suite -- packages` runs it under systemd.
import test from 'brittle'
import {
  chooseService,
  userName,
  type ExistingService,
  type ServiceRequest
} from '../../../../lib/cli/node/setup/choose-service.ts'
import { judgeStart } from '../../../../lib/cli/node/setup/wait-for-app.ts'
import type { NodeStatus } from '../../../../lib/daemon/status/node-status.ts'
import type { WhyView } from '../../../../lib/daemon/node/views/views.ts'
import { serveNode } from '../../../support/cli/served-node.ts'

const demo: ExistingService = {
  name: 'demo',
  home: '/srv/demo',
  config: null,
  network: 'n',
  channel: 'stable'
}

function choose(request: Partial<ServiceRequest>, existing = [demo]): string {
  const usual = { service: null, home: null, invite: '/x/demo.invite', network: 'n', channel: null }
  const { name, home } = chooseService({ ...usual, ...request }, existing)
  return `${name} ${home}`
}

test('each network and channel has one service', (t) => {
  t.is(choose({}, []), 'demo /var/lib/upswell/demo')
  t.is(choose({ invite: null }, []), 'app /var/lib/upswell/app')
  t.is(choose({ invite: '/x/renamed.invite' }), 'demo /srv/demo')
  t.is(choose({ channel: 'worker' }), 'demo-worker /var/lib/upswell/demo-worker')
  t.is(choose({ service: 'demo', channel: 'beta' }), 'demo /srv/demo')
  t.is(choose({ service: 'second' }), 'second /var/lib/upswell/second')
  t.is(choose({ home: '/data/my shop' }), 'my-shop /data/my shop')
  t.is(choose({ invite: null, network: null }), 'demo /srv/demo')
  const bare = { invite: null, network: null, channel: 'worker' }
  t.is(choose(bare, [demo, { ...demo, name: 'w', channel: 'worker' }]), 'w /srv/demo')
  t.not(choose(bare), 'demo /srv/demo', 'only --service changes a channel')
})

test("another app's service is never taken over", async (t) => {
  await t.exception(() => choose({ network: 'other' }), /follows another network/)
  await t.exception(() => choose({ home: '/data/demo' }), /has the home \/srv\/demo/)
  await t.exception(() => choose({ home: '/srv/demo', service: 'x' }), /home of the service demo/)
})

test('every service gets a valid user name of its own', (t) => {
  const long = 'a'.repeat(60)
  const names = ['web-1', 'web.1', 'Web-1', `${long}1`, `${long}2`].map(userName)
  t.is(names[0], 'upswell-web-1')
  t.is(new Set(names).size, 5)
  t.ok(names.every((name) => /^[a-z][a-z0-9-]{0,31}$/.test(name)))
})

test('setup ends when the app serves or the reason is known', async (t) => {
  const served = await (await serveNode(t, await t.tmp())).node.status()
  const app = { pid: 1, restarts: 0, lost: 0, says: null, health: 'well' } as const
  const base: NodeStatus = { ...served, slot: null, app, state: 'idle', fetch: null, peers: 1 }
  const release = served.running?.release ?? ''
  const why: WhyView = {
    release,
    label: '1.0.0',
    state: 'waiting',
    sentence: 'waiting: it needs Node 24',
    first: 'requirements',
    conditions: [],
    place: null,
    nextAtMs: null
  }
  const judge = (status: Partial<NodeStatus>, more: Partial<WhyView> = {}): string => {
    const { code, finalAfterMs } = judgeStart({ ...base, ...status }, { ...why, ...more })
    return `${code} ${finalAfterMs}`
  }
  const slot = { slot: 1, invite: 'i', reason: '' }
  const empty = { running: null, app: null, worst: 'APP_DOWN' } as const
  const failed = { release, why: 'own', code: 'HEALTH_FAILED', retryMs: null } as const
  t.is(judge({}), 'null 0')
  t.is(judge({ slot: { ...slot, state: 'doubled' } }), 'null 30000', 'it waits for a new slot')
  t.is(judge({ state: 'cutover' }), 'TIMEOUT null', 'healthy, but without traffic yet')
  t.is(judge({ app: { ...app, health: 'failing' }, worst: 'CRASH_LOOP' }), 'CRASH_LOOP 30000')
  t.is(judge({ ...empty, quarantine: [failed] }), 'APP_DOWN 5000')
  t.is(judge({ ...empty, state: 'admitted' }), 'TIMEOUT null')
  t.is(judge({ ...empty, state: 'waiting' }, { first: 'level' }), 'HELD 5000')
  t.is(judge({ ...empty, slot: { ...slot, state: 'refused' } }), 'NOT_ELIGIBLE 5000')
  t.is(judge({ ...empty, peers: 0 }), 'NO_PEERS 90000')
  t.is(judge(empty), 'NOT_ELIGIBLE 90000')
  t.is(judge({ ...empty, worst: null }, { release: null }), 'null 10000', 'nothing is released')
})
