// Tests the text output of `status` and `why`.
import test from 'brittle'
import type { AnalysisView } from '../../../../lib/core/rollout/analysis/types.ts'
import { DAY, MINUTE } from '../../../../lib/core/base/units.ts'
import { describeAlarm } from '../../../../lib/cli/node/views/alarms.ts'
import { describeEdge } from '../../../../lib/cli/node/views/history.ts'
import { formatPlainStatus } from '../../../../lib/cli/node/views/plain-status.ts'
import { formatStatus as linesAt } from '../../../../lib/cli/node/views/status.ts'
import type { NodeStatus } from '../../../../lib/daemon/status/node-status.ts'
import { formatWhy } from '../../../../lib/cli/node/views/why.ts'
import type { StatusView, WhyView } from '../../../../lib/daemon/node/views/views.ts'

const nowMs = 1_760_000_000_000
const statusLines = (view: NodeStatus): readonly string[] => linesAt(view, nowMs)

const release = (letter: string, label: string) => ({
  release: letter.repeat(52),
  label,
  epoch: 1,
  seq: 2
})

/** The status of a newly started node. */
const fresh: NodeStatus = {
  network: 'n'.repeat(52),
  name: null,
  node: 'k'.repeat(52),
  member: false,
  state: 'idle',
  channel: 'stable',
  level: 'auto',
  held: false,
  hold: null,
  pinned: null,
  skipped: [],
  labels: {},
  running: null,
  previous: null,
  next: null,
  gen: null,
  stateDigest: null,
  wayBack: null,
  rehearsal: null,
  app: null,
  treatment: null,
  restarted: null,
  rollout: null,
  quarantine: [],
  attempts: [],
  trust: null,
  freshness: { state: 'none', ageMs: null, claim: null },
  worst: null,
  slot: null,
  peers: 0,
  clockSkewMs: null,
  daemon: '0.2.0',
  address: null,
  pids: { daemon: 2, launcher: 1 },
  eras: [],
  alarms: []
}

const trust = { version: 3, expiresMs: nowMs + 41 * DAY, forked: false }

function row(view: NodeStatus, name: string): string | undefined {
  const line = statusLines(view).find((text) => text.startsWith(`${name} `))
  return line?.slice(name.length).trim()
}

test('a new node shows an empty status', (t) => {
  t.alike(statusLines(fresh), [
    'network  not known yet  nnnnnnnn',
    'running  nothing',
    'state    idle',
    'trust    none yet: waiting for a peer',
    'peers    0, so no peer can tell this node of a release or an abort'
  ])
})

test('without --long, status leaves out internal terms but no problem', (t) => {
  const counts = { stage: 1, stages: 1, widthPpm: 0, treated: 1, good: 0, controls: 0, e: 1 }
  const rollout = { ...release('b', '2.0.0'), ...counts, phase: 'filling', failed: 1, reasons: [] }
  const view: NodeStatus = {
    ...fresh,
    name: 'demo',
    running: release('a', '1.0.0'),
    gen: '0-1',
    rehearsal: { shadow: 'pass', phoneHome: 'unavailable' },
    trust: { ...trust, expiresMs: nowMs + 300 * DAY },
    rollout,
    peers: 2,
    alarms: ['NO_SPACE']
  }
  t.alike(formatPlainStatus(view, nowMs), [
    'network     demo  nnnnnnnn',
    'running     1.0.0  aaaaaaaa',
    'rollout     2.0.0 failing: tried on 1 node, 1 failed',
    'peers       2',
    `alarm       NO_SPACE: ${describeAlarm('NO_SPACE')}`
  ])
})

test('a node in a trial shows its release, rollback target and app', (t) => {
  const view: NodeStatus = {
    ...fresh,
    name: 'demo',
    state: 'trial',
    running: release('b', '2.0.0'),
    previous: release('a', '1.0.0'),
    app: { pid: 4711, restarts: 1, lost: 0 },
    trust,
    peers: 4,
    address: '127.0.0.1:9#key'
  }
  t.is(row(view, 'network'), 'demo  nnnnnnnn')
  t.is(row(view, 'running'), '2.0.0  bbbbbbbb  (epoch 1 seq 2)')
  t.is(row(view, 'rollback'), '1.0.0  aaaaaaaa  (epoch 1 seq 2)')
  t.is(row(view, 'app'), 'pid 4711, 1 restart, 0 requests cut')
  const app = {
    pid: 4711,
    restarts: 0,
    lost: 0,
    health: 'unwell',
    says: 'db is \u001b[2Jaway'
  } as const
  const rows = statusLines({ ...view, app }).join('\n')
  t.ok(rows.includes('0 requests cut, unhealthy: its probes fail, see log/app.log in the home'))
  t.ok(rows.includes('says: db is \\u{1b}[2Jaway'), 'app status text is escaped')
  t.ok(row(view, 'trust')?.startsWith('3, expires 2025-11-'))
  t.ok(row(view, 'trust')?.endsWith(', 41 days left'))
  const expired = { ...trust, expiresMs: nowMs }
  t.ok(row({ ...view, trust: expired }, 'trust')?.endsWith(', expired'))
  t.is(row(view, 'address'), '127.0.0.1:9#key')
  t.is(row(view, 'next'), undefined, 'absent values have no row')
  t.is(
    row({ ...view, app: { pid: null, restarts: 3, lost: 2 } }, 'app'),
    'not running, 3 restarts, 2 requests cut'
  )
})

test('a hold, a fork, a quarantine and every alarm are shown', (t) => {
  const view: NodeStatus = {
    ...fresh,
    held: true,
    hold: { untilMs: null, reason: '' },
    state: 'waiting',
    next: release('c', '3.0.0'),
    trust: { ...trust, forked: true },
    quarantine: [{ release: 'd'.repeat(52), why: 'own', code: 'CRASH_LOOP', retryMs: null }],
    alarms: ['TRUST_FORK', 'CLOCK_SKEW']
  }
  t.is(row(view, 'state'), 'waiting, held by the operator')
  t.is(row(view, 'next'), '3.0.0  cccccccc  (epoch 1 seq 2)')
  t.ok(row(view, 'trust')?.endsWith(', forked: no installs'))
  t.is(row(view, 'quarantine'), 'dddddddd own, CRASH_LOOP')
  const alarms = statusLines(view).filter((line) => line.startsWith('alarm'))
  t.alike(
    alarms.map((line) => line.replace(/\s+/, ' ')),
    ['TRUST_FORK', 'CLOCK_SKEW'].map((code) => `alarm ${code}: ${describeAlarm(code)}`)
  )
})

test('during a rollback, status says neither that nothing runs nor that the node stays', (t) => {
  const analysis = {
    state: 'regressed',
    text: 'regression in errors, not rolled back'
  } as AnalysisView
  const view: NodeStatus = { ...fresh, trust, analysis, worst: 'APP_DOWN', alarms: ['APP_DOWN'] }
  const untrue = /not running|not rolled back/g
  const textOf = (state: NodeStatus['state']): string => statusLines({ ...view, state }).join('\n')
  t.is(textOf('idle').match(untrue)?.length, 2)
  t.absent(textOf('back').match(untrue))
  t.ok(textOf('back').includes('APP_DOWN: the node is rolling back'))
})

const freshLine = (freshness: StatusView['freshness']): string | undefined =>
  row({ ...fresh, trust, freshness }, 'freshness')

test('S37 freshness and withheld statements are shown', (t) => {
  const of = (state: StatusView['freshness']['state'], ageMs: number | null) =>
    freshLine({ state, ageMs, claim: null })
  t.is(of('none', null), 'none: no beacon is listed, only the trust expiry applies')
  t.is(of('fresh', 3 * MINUTE), 'fresh 3 min')
  t.is(of('stale', 90 * MINUTE), 'stale 1.5 h')
  t.is(of('frozen', 2 * DAY), 'frozen 2 d')
  t.is(of('frozen', null), 'frozen no beacon received yet')
  t.is(of('expired', null), 'expired with the trust')
  const claim = { code: 'TRUST_WITHHELD', by: ['b1', 'b2'], majority: true, trustVersion: 9 }
  const withheld = freshLine({ state: 'fresh', ageMs: 0, claim })
  t.is(
    withheld,
    'fresh 0 ms; b1, b2 announced trust 9 that no peer provides: installs are blocked meanwhile'
  )
  const lone = { ...claim, code: 'WITHHELD', by: ['b\u202e1'], majority: false }
  t.is(
    freshLine({ state: 'fresh', ageMs: 0, claim: lone }),
    'fresh 0 ms; b\\u{202e}1 announced statements that no peer provides'
  )
})

test('S103 a doubled slot is shown with a remedy', (t) => {
  const slot = { slot: 3, invite: 'i'.repeat(52), state: 'held', reason: '' } as const
  t.is(row({ ...fresh, slot }, 'slot'), '3 of invite iiiiiiii')
  const doubled = row({ ...fresh, slot: { ...slot, state: 'doubled' } }, 'slot')
  t.ok(doubled?.includes('another node claims it too'), doubled)
  t.ok(doubled?.includes('see ota-node doctor'))
  const revoked = { ...slot, state: 'refused', reason: 'slot 3 of the invite is revoked' } as const
  t.ok(row({ ...fresh, slot: revoked }, 'slot')?.endsWith('slot 3 of the invite is revoked'))
})

test('the worst state is shown once, with or without an alarm', (t) => {
  const held = row({ ...fresh, worst: 'HELD' }, 'alarm')
  t.is(held, `HELD: ${describeAlarm('HELD')}`)
  const once = statusLines({ ...fresh, worst: 'TRUST_FORK', alarms: ['TRUST_FORK'] })
  t.is(once.filter((line) => line.startsWith('alarm')).length, 1)
  t.ok(describeAlarm('NO_SUCH_CODE').includes('exit-codes.md'))
})

test('a failed first install is not said to have had a rollback', (t) => {
  const running = release('b', '2.0.0')
  const first: NodeStatus = { ...fresh, running, state: 'stuck', worst: 'TAKE_BACK_FAILED' }
  const upgrade = { ...first, previous: release('a', '1.0.0') }
  for (const format of [linesAt, formatPlainStatus]) {
    const text = format(first, nowMs).join('\n')
    t.ok(text.includes('there is no previous version'), text)
    t.absent(text.includes('rollback failed'), text)
    t.ok(format(upgrade, nowMs).join('\n').includes('the rollback failed'))
  }
  t.is(describeEdge(31, 'stuck'), 'failed, with no version to roll back to')
  t.is(describeEdge(31, 'back'), 'failed, rolling back')
})

test('a rollout shows its phase, its counts and each reason on a line of its own', (t) => {
  const rollout: NonNullable<StatusView['rollout']> = {
    release: 'c'.repeat(52),
    label: '3.0.0',
    phase: 'baking',
    stage: 2,
    stages: 4,
    widthPpm: 250_000,
    treated: 12,
    good: 9,
    failed: 1,
    controls: 30,
    e: 1,
    reasons: ['bakes for 6 h', 'needs 3 more']
  }
  const lines = statusLines({ ...fresh, rollout })
  const at = lines.findIndex((line) => line.startsWith('rollout'))
  t.is(lines[at], 'rollout  3.0.0 baking: 12 canary, 9 good, 1 failed, 30 baseline')
  t.alike(lines.slice(at + 1, at + 3), ['         bakes for 6 h', '         needs 3 more'])
})

const why: WhyView = {
  release: 'c'.repeat(52),
  label: '3.0.0',
  state: 'waiting',
  sentence: 'waiting: 1 of 2 signatures',
  first: 'signatures',
  conditions: [
    { id: 'trust', ok: true, text: 'trust stands' },
    { id: 'signatures', ok: false, text: '1 of 2 signatures' },
    { id: 'place', ok: null, text: 'not reached yet' },
    { id: 'gate', ok: null, text: 'not reached yet' },
    { id: 'ready', ok: true, text: 'downloaded' },
    { id: 'space', ok: null, text: 'looked at last' }
  ],
  place: null,
  nextAtMs: null
}

test('a queued release appears in status and why', (t) => {
  const queued = { release: 'e'.repeat(52), label: '3.0.0', text: 'queued behind 2.0.0' }
  t.is(row({ ...fresh, queued }, 'queued'), '3.0.0  eeeeeeee  queued behind 2.0.0')
  const [, next] = formatWhy({ ...why, queued }, { long: false })
  t.is(next, 'next: 3.0.0  eeeeeeee  queued behind 2.0.0')
})

test('why prints a summary, then each condition in evaluation order', (t) => {
  t.alike(formatWhy(why, { long: true }), [
    'waiting: 1 of 2 signatures',
    '  ok  trust stands',
    '  no  1 of 2 signatures',
    '  ?   place, gate (not reached yet)',
    '  ok  downloaded',
    '  ?   space (looked at last)'
  ])
  t.alike(formatWhy(why, { long: false }), [
    'waiting: 1 of 2 signatures',
    '  no  1 of 2 signatures',
    '  ?   place, gate (not reached yet)',
    '  ?   space (looked at last)',
    '  ok  2 more; --long lists them, and the place of this node'
  ])
  const none = { ...why, release: null, sentence: 'there is no release', conditions: [] }
  t.alike(formatWhy(none, { long: false }), ['there is no release'])
})

const hostile = '\u001b[2J\u202e1.0\nrunning  9.9.9\u200b'
const escaped = '\\u{1b}[2J\\u{202e}1.0\\nrunning  9.9.9\\u{200b}'

test('text from signers cannot inject terminal escapes or lines', (t) => {
  const named = { ...release('b', hostile) }
  const counts = { treated: 0, good: 0, failed: 0, controls: 0, e: 1, reasons: [hostile] }
  const place = { phase: 'filling', stage: 1, stages: 1, widthPpm: 0 }
  const rollout = { release: named.release, label: hostile, ...place, ...counts }
  const view = { ...fresh, name: hostile, running: named, previous: named, next: named, rollout }
  const lines = statusLines(view)
  // Name, three releases, the rollout and its reason.
  t.is(lines.filter((line) => line.includes(escaped)).length, 6)
  t.alike(lines.filter((line) => line.startsWith('running')).length, 1)
  const output = formatWhy(
    {
      ...why,
      sentence: `ready: ${hostile}`,
      conditions: [{ id: 'channel', ok: false, text: hostile }]
    },
    { long: false }
  )
  t.alike(output, [`ready: ${escaped}`, `  no  ${escaped}`])
  const all = [...lines, ...output].join('')
  t.absent(/[\p{Cc}\p{Cf}]/u.test(all), 'no control or format character is left')
})

test('a download shows its size, rate, peers and remaining time', (t) => {
  const progress = { release: 'b'.repeat(52), route: 'patch', bytes: 4_500_000, peers: 3 }
  const fetch = { ...progress, bytesNeeded: 12_300_000, rate: 1_200_000, msLeft: 6_500 }
  const output = (overrides: Partial<typeof fetch>) =>
    row({ ...fresh, fetch: { ...fetch, ...overrides } }, 'fetching')
  t.is(output({}), '4.5 MB of 12.3 MB by patch, 1.2 MB/s from 3 peers, 7 s left')
  t.ok(
    row({ ...fresh, fetch: { ...fetch, rate: 0, msLeft: null } }, 'fetching')?.endsWith('stalled')
  )
  t.ok(output({ bytes: 12_300_000 })?.includes('downloaded'))
  t.ok(output({ route: 'index' })?.includes('download method'))
})

test('isolation, limits, shadow results and rollback options are shown', (t) => {
  const nothing = { value: null, by: 'nothing' } as const
  const machine: NonNullable<NodeStatus['machine']> = {
    user: null,
    overridden: true,
    limits: { memory: { value: 512_000_000, by: 'cgroup' }, pids: nothing, nofile: nothing },
    shadow: ['shadow pass, egress unavailable', 'a \u001b[31mred line'],
    params: { rate: 5, name: 'good day' }
  }
  const view: NodeStatus = {
    ...fresh,
    running: release('b', '2.0.0'),
    gen: '7-3',
    stateDigest: 'ab'.repeat(32),
    rehearsal: { shadow: 'pass', phoneHome: 'unavailable' },
    machine
  }
  t.is(row(view, 'rollback'), 'none: no previous version is kept')
  t.is(row(view, 'generation'), '7-3, initial digest abababababababab')
  t.is(row(view, 'rehearsal'), 'shadow pass, egress unavailable')
  t.is(row(view, 'command'), 'overridden by the operator')
  t.is(row(view, 'isolation'), 'none: app and daemon share a user')
  t.is(row(view, 'limits'), 'memory 512.0 MB by cgroup')
  t.is(row(view, 'parameters'), 'rate 5')
  const changes = [{ name: 'rate', from: '5', to: '6' }]
  const output = formatWhy(
    { ...why, conditions: [], params: { changes, refused: null } },
    { long: false }
  )
  t.ok(output.includes('parameter rate changes from 5 to 6'))
  t.is(row(view, 'shadow'), 'shadow pass, egress unavailable')
  t.ok(statusLines(view).some((line) => line.endsWith('a \\u{1b}[31mred line')))
  const rollbackRow = (wayBack: StatusView['wayBack']) =>
    row({ ...view, previous: release('a', '1.0.0'), wayBack }, 'rollback')
  t.is(rollbackRow('code'), '1.0.0  aaaaaaaa  (epoch 1 seq 2)')
  t.ok(rollbackRow('snapshot')?.endsWith(', with the state converted back'))
  t.ok(rollbackRow('none')?.endsWith(', only with --accept-loss'))
  const held = { ...machine, user: 'relay', overridden: false, limits: null, shadow: [] }
  t.is(row({ ...view, machine: held }, 'isolation'), 'user relay')
  t.is(row({ ...view, machine: held }, 'limits'), undefined)
})

test('pins, skips, labels and timed holds are shown', (t) => {
  const hold = { untilMs: nowMs + DAY, reason: 'fair\u0007' }
  const view: NodeStatus = {
    ...fresh,
    held: true,
    hold,
    pinned: 'p'.repeat(52),
    skipped: ['s'.repeat(52), 't'.repeat(52)],
    labels: { site: 'berlin', ring: 'a' }
  }
  t.is(row(view, 'pinned'), 'pppppppp: no other is installed')
  t.is(row(view, 'skipped'), 'ssssssss, tttttttt')
  t.is(row(view, 'labels'), 'site=berlin ring=a')
  t.ok(row(view, 'state')?.startsWith('idle, held by the operator until 2025-10-10 '))
  t.ok(row(view, 'state')?.endsWith(': fair\\u{7}'))
})

test('status reports a shadow without a verdict as skipped or inconclusive', (t) => {
  const view = { ...fresh, rehearsal: { shadow: 'unavailable', phoneHome: 'off' } }
  t.is(row(view, 'rehearsal'), 'shadow skipped, egress off')
  const shadow = ['shadow inconclusive, egress off']
  const machine = {
    user: null,
    overridden: false,
    limits: null,
    params: null,
    shadow,
    inconclusiveShadow: shadow
  }
  t.is(row({ ...view, machine }, 'rehearsal'), 'shadow inconclusive, egress off')
})

const stateOf = (fields: Partial<NodeStatus>): string =>
  formatPlainStatus({ ...fresh, ...fields }, nowMs).find((line) => line.startsWith('state'))!

test('the state names the way out of a late first install, and no migration in a shadow run', (t) => {
  const next = release('b', '1.0.0')
  const entry = { release: next.release, why: 'own', code: 'APP_DOWN', tries: 1, retryAtMs: null }
  const quarantine = [entry] as unknown as NodeStatus['quarantine']
  t.ok(stateOf({ state: 'cutover', next, quarantine }).endsWith('if it hangs: ota-node restart'))
  t.ok(stateOf({ state: 'migrated', next }).endsWith('testing the next release without traffic'))
})
