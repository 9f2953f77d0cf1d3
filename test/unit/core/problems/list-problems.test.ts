import test from 'brittle'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { ChannelFacts, NodeFacts } from '../../../../lib/core/problems/facts.ts'
import { listProblems } from '../../../../lib/core/problems/list.ts'
import { nameNodes } from '../../../../lib/core/problems/wording.ts'
import { statusReason } from '../../../../lib/core/records/status-reason.ts'
import { makeRow } from '../../../support/publisher/dashboard/samples.ts'

type Outcome = NonNullable<ChannelFacts['rollout']>['outcome']

/** Release `two` is rolling out, or has ended with this outcome. */
function channelOf(outcome: Outcome, nodes: readonly NodeFacts[]): ChannelFacts {
  return {
    channel: 'stable',
    releases: [
      { release: 'two', label: '2.0.0', hasSelector: false },
      { release: 'one', label: '1.0.0', hasSelector: false }
    ],
    rollout: {
      release: 'two',
      outcome,
      passes: 1,
      retrying: new Set(nodes.some(({ key }) => key === 'retrying') ? ['retrying'] : [])
    },
    inService: { release: outcome === 'completed' ? 'two' : 'one', forMs: Infinity },
    nodes
  }
}

const linesOf = (channel: ChannelFacts): readonly string[] =>
  listProblems({ channels: [channel] }).map(
    ({ node, text, remedies }) => `${node?.name}: ${text} | ${remedies[0]?.command}`
  )
const list = (outcome: Outcome, ...nodes: readonly NodeFacts[]) =>
  linesOf(channelOf(outcome, nodes))

const errors = (count: number) => ({
  errors: { outcome: 'failed', count, requests: 200, spanMs: MINUTE, usualPpm: 1_000 }
})
const regression = (state: string, attempt = 1) => ({
  regression: { state, attempt, finding: '' }
})
const upgraded = { release: 'two', state: 'running' }
const rates = {
  release: 'two',
  old: { requests: 900, errors: 0, p50Ms: 1, p95Ms: 2 },
  new: { requests: 90, errors: 30, p50Ms: 1, p95Ms: 2 }
}

test('a healthy fleet has no problems, during a rollout or after it', (t) => {
  const starting = { app: { health: 'starting', forMs: 50 * SECOND } }
  const joining = {
    release: null,
    state: 'downloading',
    faults: { app: { health: 'none', forMs: 0 } }
  }
  const nodes = [
    makeRow('a'),
    makeRow('b', { ...upgraded, faults: starting }),
    makeRow('c', joining)
  ]
  t.alike(list(null, ...nodes), [])
  t.alike(list('completed', makeRow('a', { faults: { behind: { forMs: MINUTE } } })), [])
  t.alike(list('completed', makeRow('app', { kind: 'library' })), [], 'users update when they like')
})

const seen = (result: string) => ({
  observation: { result, forMs: MINUTE, ageMs: 0, runningMs: null, variablesMs: null }
})

test('the command for risen errors depends on which versions have them', (t) => {
  const old = makeRow('a', { faults: errors(200), ...seen('fails') })
  const canary = makeRow('b', { ...upgraded, ...seen('works') })
  const commands = (outcome: Outcome, ...nodes: readonly NodeFacts[]) =>
    list(outcome, ...nodes).map((line) => line.split(' | ')[1])
  t.alike(list(null, old, canary), [
    'a: 100.0 % of requests fail on 1.0.0 (200 of 200 in 1 min; usually 0.1 %); they succeed on 2.0.0 so far | ota-publish widen two --all'
  ])
  const failing = makeRow('b', { ...upgraded, faults: errors(20) })
  t.alike(
    commands(null, old, failing),
    ['ota-publish logs a', 'ota-publish logs a', 'ota-publish logs b'],
    'an outage'
  )
  t.alike(
    commands(null, old, canary, makeRow('c'), makeRow('d')),
    ['ota-publish logs a'],
    'one server'
  )
  t.alike(commands('halted', old, canary), ['ota-publish logs a'])
  t.alike(commands('completed', failing), ['ota-publish rollback'])
  const open = channelOf(null, [old, canary])
  const widened = { ...open, rollout: { ...open.rollout!, admitsEveryNode: true } }
  t.ok(linesOf(widened)[0]?.endsWith('ota-publish logs a'), 'nothing is left to widen')
  const beta = { ...channelOf('completed', [failing]), channel: 'beta' }
  t.ok(linesOf(beta)[0]?.endsWith('ota-publish rollback --channel beta'))
})

test('a node is listed while it observes the old version after crashes', (t) => {
  const faults = { unexplained: { release: 'two' } }
  const back = makeRow('a', { faults })
  t.alike(list(null, back), [
    'a: rolled back from 2.0.0: it had exited or become unhealthy | ota-publish why a'
  ])
  t.alike(list('aborted', back), [])
  t.alike(list(null, makeRow('a', { faults: { unexplained: { release: 'zero' } } })), [])
})

test('a canary is listed from its regression until the release is aborted', (t) => {
  const back = makeRow('a', { rates, faults: regression('retrying') })
  const line = 'a: rolled back from 2.0.0: errors 0.0 % → 33.3 %'
  t.alike(list(null, back), [`${line} | ota-publish why a`])
  t.ok(list(null, makeRow('a', { rates }))[0]?.includes('from 2.0.0: errors'), 'an older node')
  const checking = makeRow('a', { faults: regression('verifying') })
  t.ok(
    list(null, checking)[0]?.startsWith('a: rolled back from 2.0.0 |'),
    'it promises no further attempt'
  )
  const again = makeRow('a', { ...upgraded, state: 'trial', faults: regression('measuring', 2) })
  t.ok(list(null, again)[0]?.startsWith('a: is trying 2.0.0 again after a rollback'))
  t.ok(list(null, makeRow('retrying'))[0]?.includes('rolled back from 2.0.0'), 'after a crash')
  const failed = makeRow('a', { state: 'failed', reason: statusReason('CRASH_LOOP', 'it exited') })
  t.alike(list('halted', failed), ['a: 2.0.0 failed: it exited (CRASH_LOOP) | ota-publish why a'])
  t.alike(list('aborted', back, failed), [])
  const open = channelOf(null, [failed])
  const later = (isAborted: boolean) => ({
    ...open,
    releases: open.releases.map((one) => ({
      ...one,
      isAborted: isAborted && one.release === 'two'
    })),
    rollout: { ...open.rollout!, release: 'three' }
  })
  t.alike(
    [linesOf(later(false)).length, linesOf(later(true))],
    [1, []],
    'also once another is open'
  )
  t.alike(list('halted', makeRow('a', { rates })), [], 'the halt has rolled it back')
})

test('a rollback from an earlier release is not blamed on the one that is rolling out', (t) => {
  const waiting = {
    reason: statusReason('gate', 'rolled back after a regression', { kind: 'rolled-back' }),
    rollout: { release: 'two', phase: 'filling' }
  }
  const [own] = list(null, makeRow('a', { ...waiting, target: 'two' }))
  t.ok(own?.startsWith('a: rolled back from 2.0.0'), own)
  t.alike(list(null, makeRow('a', { ...waiting, release: 'zero', target: 'one' })), [
    'a: stays on zero instead of 1.0.0: rolled back after a regression | ota-node why'
  ])
})

test('a node that stays behind is listed with its reason', (t) => {
  const disk = { disk: { code: 'NO_SPACE', freeBytes: 0 } }
  const unaware = { state: 'running', target: 'one' }
  t.alike(
    list(
      'completed',
      makeRow('held', { state: 'held', reason: statusReason('hold', 'held by its operator') }),
      makeRow('slow', { state: 'downloading', faults: { behind: { forMs: 5 * MINUTE } } }),
      makeRow('deaf', unaware),
      makeRow('spread', { state: 'waiting', reason: statusReason('jitter', 'random delay') }),
      makeRow('full', { ...unaware, faults: disk })
    ),
    [
      'full: out of disk space (0 B free), so it stays on 1.0.0 instead of 2.0.0 | ota-node doctor',
      'held: stays on 1.0.0 instead of 2.0.0: held by its operator | ota-node unhold',
      'slow: stays on 1.0.0 instead of 2.0.0 for 5 min: its state is downloading | ota-node why',
      'deaf: stays on 1.0.0 instead of 2.0.0: it has not received the release | ota-node why'
    ]
  )
  const channel = channelOf('completed', [makeRow('other', { state: 'running' })])
  const releases = channel.releases.map((release) => ({ ...release, hasSelector: true }))
  t.alike(linesOf({ ...channel, releases }), [], 'a selector excludes it')
  t.alike(linesOf({ ...channel, inService: { release: 'two', forMs: SECOND } }), [], 'not yet')
})

test('the worst problem comes first', (t) => {
  const nodes = [
    makeRow('read-only', { faults: { disk: { code: 'NO_PERMISSION', freeBytes: null } } }),
    makeRow('few', { faults: errors(10) }),
    makeRow('many', { faults: errors(100) }),
    makeRow('crashed', { state: 'upgrading', faults: { app: { health: 'failing', forMs: 0 } } }),
    makeRow('empty', { release: null, faults: { app: { health: 'none', forMs: 2 * MINUTE } } })
  ]
  t.alike(
    listProblems({ channels: [channelOf(null, nodes)] }).map(({ node }) => node?.name),
    ['crashed', 'empty', 'many', 'few', 'read-only']
  )
})

const shown = (...nodes: readonly NodeFacts[]) =>
  listProblems({ channels: [channelOf('completed', nodes)] })
    .filter(({ explainedBy }) => explainedBy === undefined)
    .map(({ node, text }) => `${node?.name}: ${text}`)

const failedWith = (name: string, code: string) =>
  makeRow(name, { state: 'failed', reason: statusReason(code, name) })

test('one incident is one entry, which names the other nodes with their figures', (t) => {
  const nodes = [20, 60, 100, 40, 30].map((count, index) =>
    makeRow(`n${index}`, { ...upgraded, faults: errors(count) })
  )
  t.alike(shown(...nodes), [
    'n0: 10.0 % of requests fail on 2.0.0 (20 of 200 in 1 min; usually 0.1 %); also affected: n2 (50.0 %), n1 (30.0 %), n3 (20.0 %) and 1 more'
  ])
  t.is(
    listProblems({ channels: [channelOf('completed', nodes)] }).length,
    5,
    'programs get each node'
  )
  const measured = makeRow('a', {
    ...upgraded,
    faults: { ...errors(60), ...regression('regressed') }
  })
  t.is(shown(measured).length, 1, 'the analysis finds the same errors')
  const [crash, other, probe] = [
    ['a', 'CRASH_LOOP'],
    ['b', 'CRASH_LOOP'],
    ['c', 'HEALTH_FAILED']
  ].map(([name, code]) => failedWith(name!, code!))
  t.alike(shown(crash!, other!, probe!), [
    'a: 2.0.0 failed: a (CRASH_LOOP); also affected: b',
    'c: 2.0.0 failed: c (HEALTH_FAILED)'
  ])
  const unanswered = { errors: { ...errors(60).errors, outcome: 'unanswered' } }
  t.is(shown(nodes[0]!, makeRow('b', { ...upgraded, faults: unanswered })).length, 2, 'two causes')
})

test('a reader adds the names that a text lacks', (t) => {
  const names = new Map([['b59jro6e', 'web-1']])
  const named = 'waiting for web-1 (b59jro6e), ybndrfg8 to report'
  t.is(nameNodes('waiting for b59jro6e, ybndrfg8 to report', names), named)
  t.is(nameNodes(named, names), named)
})

test('errors during a rollback are not blamed on the version that it returns to', (t) => {
  const node = makeRow('web', { release: 'one', state: 'rolling-back', faults: errors(60) })
  t.ok(list(null, node)[0]?.includes('of requests fail on 2.0.0 while it rolls back'))
})

test('a member that is too old to answer is to be upgraded, not revoked', (t) => {
  const members = [{ key: 'abcdefgh', state: 'outdated' }]
  const faults = { waiting: { cause: 'unavailable', forMs: 60_000, members } }
  const [line] = list(null, makeRow('a', { faults }))
  t.ok(line?.endsWith('abcdefgh, whose Upswell is too old to answer | ota-node --version'), line)
})

test('members that fail their health checks together are a problem only after an election would be over', (t) => {
  const reason = statusReason('HEALTH_FAILED', 'its probes are failing', { kind: 'excused' })
  const failing = (forMs: number) =>
    ['a', 'b', 'c'].map((name) => {
      const faults = { app: { health: 'unwell', forMs }, ...errors(60) }
      return makeRow(name, {
        release: name === 'a' ? 'two' : 'one',
        state: 'unhealthy',
        reason,
        faults
      })
    })
  for (const seconds of [0, 35, 55]) t.alike(list(null, ...failing(seconds * SECOND)), [])
  t.ok(list(null, ...failing(MINUTE)).length > 0)
})

test('a member that does no work is named, and no release is blamed', (t) => {
  const faults = { stalled: { name: 'signed', forMs: 2 * MINUTE } }
  const [problem] = listProblems({
    channels: [channelOf(null, [makeRow('a', { ...upgraded, faults })])]
  })
  t.alike([problem?.kind, problem?.release, problem?.remedies[0]?.kind], ['stalled', null, 'logs'])
  t.ok(problem?.text.includes('the metric signed has not risen for 2 min'), problem?.text)
})

test('crashes that have cost the quorum stay listed while the node runs that release', (t) => {
  const faults = { lostQuorum: { release: 'two', members: 3 } }
  t.ok(
    list('completed', makeRow('a', { ...upgraded, faults }))[0]?.includes('2.0.0 has crashed on 3')
  )
  t.alike(list('aborted', makeRow('a', { release: 'one', faults })), [])
})

test('a hint calls a member by its name, and widens nothing if every member has the release', (t) => {
  const faults = { canary: { forMs: 2 * MINUTE, members: [{ key: 'abcdefgh', state: 'silent' }] } }
  const channel = channelOf(null, [makeRow('a', { ...upgraded, faults })])
  const names = new Map([['abcdefgh', 'm4']])
  const { remedies } = listProblems({ channels: [{ ...channel, names }] })[0]!
  t.ok(remedies[0]!.purpose.startsWith('start or reconnect m4,'))
  t.alike(
    remedies.map(({ kind }) => kind),
    ['node-status', 'revoke', 'abort']
  )
})

test('a canary without peers names its own link, and not the other members', (t) => {
  const members = [{ key: 'abcdefgh', state: 'silent' }]
  const faults = { canary: { forMs: 2 * MINUTE, members }, isolated: { forMs: 2 * MINUTE } }
  const channels = [channelOf(null, [makeRow('a', { ...upgraded, faults })])]
  const commands = listProblems({ channels, isLocal: true }).map(({ remedies }) =>
    remedies.map(({ command }) => command)
  )
  t.alike(commands, [['ota-node doctor', 'ota-node rollback --force']])
})

test('a finding stays listed while its version serves, also after a fix is published', (t) => {
  const fix = { release: 'three', label: '3.0.0', hasSelector: false }
  const withFix = (fields: object): ChannelFacts => {
    const base = channelOf(null, [makeRow('a', { ...upgraded, target: 'three', ...fields })])
    const rollout = { ...base.rollout!, release: 'three' }
    return { ...base, releases: [fix, ...base.releases], rollout }
  }
  const line = ['a: 2.0.0 measures worse: memory rose | ota-publish why a']
  for (const state of ['waiting', 'downloading', 'upgrading']) {
    for (const kind of ['hold', 'regressed']) {
      const faults = { finding: { state: kind, text: 'memory rose' } }
      t.alike(linesOf(withFix({ state, faults })), line, `${kind} while ${state}`)
    }
  }
  const held = withFix({ reason: statusReason('resources', 'memory rose') })
  t.alike(linesOf(held), line, 'on a node that has not heard of the fix')
  const releases = held.releases.map((one) => ({ ...one, isWidened: one.release === 'two' }))
  t.alike(linesOf({ ...held, releases }), [], 'unless the signers have accepted it')
  t.alike(linesOf({ ...held, inService: { release: 'two', forMs: 0 } }), [])
})

const migrating = (release: string, state: string, forMs: number) =>
  makeRow('a', { faults: { command: { release, state, forMs } } })

test('a release command is listed only while it holds up later releases', (t) => {
  t.alike(list('aborted', migrating('two', 'abandoned', 20 * SECOND)), [
    'a: the release command of 2.0.0 has been running for 20 s, and later releases wait for it | ota-publish stop-run release-command a'
  ])
  t.alike(list(null, migrating('two', 'running', 9 * MINUTE)), [], 'a long migration of the newest')
  t.alike(list(null, migrating('one', 'running', 20 * SECOND)), [])
  t.is(list(null, migrating('one', 'running', MINUTE)).length, 1, 'with a release in the queue')
})

test('a release command that waits for an outage to end is listed at once', (t) => {
  const stop = 'ota-publish stop-run release-command a'
  const waits = 'a: the release command of 2.0.0 waits for an outage to end'
  t.alike(list(null, migrating('two', 'no-connection', 0)), [
    `${waits}: it cannot reach a service | ${stop}`
  ])
  const failing = migrating('two', 'app-failing', 20 * SECOND)
  t.alike(list(null, failing), [
    `${waits}, for 20 s so far: it has failed, and the installed version fails too | ${stop}`
  ])
  const [{ kind, release } = {}] = listProblems({ channels: [channelOf(null, [failing])] })
  t.alike([kind, release], ['outage', 'two'], 'by which the rollout is said to wait')
})

test('when both versions fail, the problem names the new release first', (t) => {
  const reason = statusReason('TAKE_BACK_FAILED', 'the rollback failed')
  const stuck = { state: 'failed', reason, faults: { unexplained: { release: 'two' } } }
  const textOn = (release: string) =>
    list(null, makeRow('a', { ...stuck, release }))[0]?.split(': ')[1]
  t.is(textOn('one'), 'has left 2.0.0, but the previous version 1.0.0 does not work')
  t.is(textOn('two'), '2.0.0 failed and is still installed')
})

const row = (name: string, state: string) =>
  makeRow(name, { ...upgraded, faults: { finding: { state, text: 'the finding' } } })

test("a standstill and a follower's reading are listed after the rollout has completed", (t) => {
  t.alike(list('completed', row('a', 'unconfirmed'), row('b', 'standstill')), [
    'b: the finding, so the node keeps its version | ota-publish logs b',
    'a: the finding; it keeps 2.0.0, which the members have completed | ota-publish logs a'
  ])
})

const worse = (step: string) => ({
  finding: { state: 'worse', text: 'it is worse than before the upgrade' },
  turn: { release: 'two', step, forMs: 0 }
})

test('a worse reading is listed with abort and widen, also after the rollout', (t) => {
  const nodes = [
    makeRow('a', { ...upgraded, faults: worse('waiting') }),
    makeRow('b', { faults: { ...worse('outage'), ...regression('outage') } }),
    makeRow('c', { faults: { ...worse('testing'), ...regression('verifying') } })
  ]
  for (const outcome of [null, 'completed'] as const) {
    const [tester, waiting, ...others] = listProblems({
      channels: [channelOf(outcome, nodes)]
    }).filter(({ kind }) => kind === 'reading')
    t.ok(tester?.text.endsWith('cannot tell whether the release is the cause'))
    t.ok(waiting?.text.endsWith('to 2.0.0, so its pass is suspended'))
    t.alike(others, [])
    for (const problem of [tester, waiting])
      t.alike(problem?.remedies.map(({ kind }) => kind).slice(-2), ['abort', 'widen'])
  }
})

test('no hint accepts error output if more requests fail too', (t) => {
  const text = 'regression in error output (from 0 to 30 exceptions a minute)'
  const asking = { ...upgraded, faults: { finding: { state: 'question', text } } }
  const reason = statusReason('HEALTH_FAILED', text, { findingKind: 'output' })
  const failed = { state: 'failed', target: 'two', reason }
  for (const node of [asking, failed]) {
    const suggestsWiden = (more: object): boolean =>
      listProblems({ channels: [channelOf(null, [makeRow('a', { ...node, ...more })])] })
        .flatMap(({ remedies }) => remedies)
        .some(({ command }) => command.includes('widen'))
    t.alike([suggestsWiden({}), suggestsWiden({ rates })], [true, false], node.state)
  }
})
