// What the operator of a public network's node reads.
import test from 'brittle'
import { describeAlarm } from '../../../../lib/cli/node/views/alarms.ts'
import { withKills } from '../../../../lib/cli/node/views/history.ts'
import { forOperator, withoutSignersAdvice } from '../../../../lib/cli/node/views/operator-hints.ts'
import { formatReleaseDetails } from '../../../../lib/cli/node/views/release-details.ts'
import { DAY } from '../../../../lib/core/base/units.ts'
import type { Problem } from '../../../../lib/core/problems/problem.ts'
import { killWarnings } from '../../../../lib/daemon/status/local-notices.ts'
import type { NodeStatus } from '../../../../lib/daemon/status/node-status.ts'
import { listenNote } from '../../../../lib/host/deploy/diagnostics/listen-note.ts'

test('advice for signers is left out, and the diagnosis stays', (t) => {
  const opened = [{ address: '7f000001', port: 5002, socket: '', uid: 0 }]
  const port = listenNote(opened, [{ name: 'rpc', address: '127.0.0.1:5001', isAssigned: false }])
  const cases = [
    [
      '1 failed; to stop it, run: ota-publish abort abc; to go on, run: ota-publish widen abc',
      /^1 failed; the network's signers/
    ],
    [
      '  to stop it, run: ota-publish abort abc; to go on, run: ota-publish widen abc',
      /^ {2}the network's signers/
    ],
    ['it waits for a recovery or for ota-publish widen --all', /or for the signers$/],
    [
      '2.0.0 is queued; publishers skip the queue with --supersedes abc',
      /^2\.0\.0 is queued; the network's signers/
    ],
    [
      'it exited; it cannot write db: list the file under "persist" in ota.json',
      /cannot write db; the network's signers/
    ],
    [describeAlarm('NOT_PERSISTED'), /delete them if they are not needed; the network's signers/],
    [port ?? '', /5002.*--listen rpc=tcp:HOST:PORT; the network's signers/]
  ] as const
  for (const [line, expected] of cases) {
    const shown = withoutSignersAdvice(line)
    t.ok(expected.test(shown) && !/ota-publish|ota\.json|supersedes/.test(shown), shown)
  }
  for (const line of ['   | done; now run ota-publish', 'it failed; the tree has no ota.json'])
    t.is(withoutSignersAdvice(line), line)
})

const commandsFor = (facts: object, about: object = {}): readonly string[] => {
  const remedies = [
    { purpose: 'to stop it', command: 'ota-publish abort new', audience: 'signers', kind: 'abort' }
  ]
  const problems = [{ release: 'new', remedies, ...about }] as unknown as Problem[]
  const status = {
    problems,
    running: { release: 'new' },
    previous: {},
    wayBack: 'code',
    ...facts
  }
  const [problem] = forOperator(status as unknown as NodeStatus).problems ?? []
  return problem?.remedies.map(({ command }) => command) ?? []
}

test("a problem's remedies are the operator's own, unless the network is private", (t) => {
  t.alike(commandsFor({}), ['ota-publish abort new'])
  t.alike(commandsFor({ isPublic: true }), ['ota-node rollback'])
  t.alike(commandsFor({ isPublic: true, wayBack: 'none' }), ['ota-node why'])
  t.alike(commandsFor({ isPublic: true, running: { release: 'old' } }), ['ota-node why'])
  const lost = (severity: string) => commandsFor({ isPublic: true }, { kind: 'canary', severity })
  t.alike(lost('critical'), ['ota-node rollback'])
  t.alike(lost('warning'), ['ota-node why'], 'no further member is stopped for one that is off')
})

test('a kill is shown in its place in the history, and in status until more time is allowed', (t) => {
  const kill = { atMs: 20, release: null, process: null, graceMs: 10_000 }
  const rows = [10, 30].map((atMs) => ({ atMs, release: null, what: 'start', text: '' }))
  t.alike(
    withKills(rows, [kill]).map(({ what }) => what),
    ['start', 'killed', 'start']
  )
  t.ok(/killed.* 10 s .*stopTimeout/.test(killWarnings([kill], { nowMs: DAY }).join()))
  t.is(killWarnings([kill], { nowMs: DAY, stopTimeoutMs: 5_000 }).length, 1)
  t.alike(killWarnings([kill], { nowMs: DAY, stopTimeoutMs: 60_000 }), [])
  t.alike(killWarnings([kill], { nowMs: 8 * DAY }), [])
})

test("a release's notes and paths stay text, and a long list of files is cut", (t) => {
  const files = Array.from({ length: 12 }, (_, n) => ({
    path: `f\u001B${n}`,
    change: 'added' as const
  }))
  const counts = { added: 12, removed: 0, changed: 0 }
  const details = {
    issuedMs: 0,
    notes: 'one\n\u001B[2Jtwo',
    signers: [{ label: null, key: 'k'.repeat(52) }],
    folder: '/home/versions/x',
    changes: { since: { release: '', label: '1.0.0' }, counts, files, settings: [] }
  }
  const text = formatReleaseDetails(details, false).join('\n')
  t.absent(text.includes('\u001B'))
  t.ok(/a former signer[^]*one\n.*two[^]*since 1\.0\.0.*12 added[^]*and 2 more/.test(text), text)
  t.absent(formatReleaseDetails(details, true).join().includes('more'))
  const absent = formatReleaseDetails({ ...details, folder: null, changes: null }, false)
  t.ok(absent.at(-1)?.endsWith('not on this machine'))
})
