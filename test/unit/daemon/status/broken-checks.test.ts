// From a reading that fails to the list of problems on a publisher.
import test from 'brittle'
import { SECOND } from '../../../../lib/core/base/units.ts'
import { listProblems } from '../../../../lib/core/problems/list.ts'
import type { NodeFaults } from '../../../../lib/core/records/node-faults.ts'
import {
  decodeStatusReport,
  encodeStatusReport,
  type StatusReport
} from '../../../../lib/core/records/status-report.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { checkFailures, checksFault } from '../../../../lib/daemon/status/broken-checks.ts'
import type { ScrapeResult } from '../../../../lib/host/deploy/measure/metric-scraper.ts'
import { ReadingFaults } from '../../../../lib/host/deploy/measure/reading-faults.ts'
import { DrivenClock } from '../../../support/clocks.ts'

const release = toZ32(new Uint8Array(32).fill(1))
const trustState = { releases: [], held: new Map() } as unknown as TrustState
const notFound = 'GET /metrics: HTTP 404, expected 200'

function reading(name: string, cause: string | null, isCompared = true): ScrapeResult {
  const metric = {
    name,
    scale: 1,
    gauge: { run: ['a'] },
    ...(isCompared && { bad: 'down' as const })
  }
  return { metric, value: null, failure: cause === null ? null : { cause, output: 'a secret' } }
}

const report: StatusReport = {
  name: 'a',
  labels: [{ name: 'zone', value: 'b' }],
  kind: 'daemon',
  channel: 'stable',
  state: 'running',
  running: null,
  target: null,
  reason: null,
  rollout: null,
  rates: null
}

const sent = (faults: NodeFaults) => decodeStatusReport(encodeStatusReport({ ...report, faults }))

function problemsOf(faults: NodeFaults, other?: object): readonly string[] {
  const node = {
    ...report,
    ...sent(faults),
    key: release,
    release,
    target: release,
    rates: null,
    rollout: null
  }
  const channel = { channel: 'stable', releases: [], rollout: null, inService: null }
  const nodes = [
    {
      ...node,
      faults: node.faults ?? {},
      checks: [],
      group: undefined as never,
      variables: undefined as never
    }
  ]
  if (other) nodes.push({ ...nodes[0]!, key: 'other', faults: {}, ...other })
  return listProblems({ channels: [{ ...channel, nodes }] }).map(
    ({ kind, text }) => `${kind}: ${text}`
  )
}

test('a reading is a problem once it has failed for 30 seconds, and until it is read', async (t) => {
  const clock = new DrivenClock()
  const faults = new ReadingFaults(clock)
  const record = { broken: null, failures: [] }
  const deployer = {
    traffic: { faults },
    folders: { peerCommands: { record } }
  } as unknown as Parameters<typeof checksFault>[0]
  const after = async (seconds: number, cause: string | null): Promise<readonly string[]> => {
    await clock.drive(seconds * SECOND)
    faults.record(release, [
      reading('a', cause),
      reading('b', cause),
      reading('unused', cause, false)
    ])
    return problemsOf(checksFault(deployer, trustState, release))
  }
  t.alike(
    [await after(0, notFound), await after(25, notFound)],
    [[], []],
    'an app that is starting'
  )
  t.alike([await after(5, null), await after(5, notFound)], [[], []], 'a single failure')
  t.alike(await after(30, notFound), [
    `check: a check in ota.json gives no result: metrics a, b cannot be read: ${notFound}`
  ])
  t.alike(
    checkFailures(deployer, release).map(({ output }) => output),
    ['a secret', 'a secret', 'a secret']
  )
  const app = { health: 'starting', forMs: 0 }
  t.alike(
    problemsOf({ ...checksFault(deployer, trustState, release), app }),
    [],
    'an app that is down'
  )
  faults.onStart(release)
  t.alike(await after(5, notFound), [], 'a restart gets the time again')
})

test('a member that others cannot reach is no problem, and never a mistake in ota.json', (t) => {
  const faultsOf = (record: object) =>
    checksFault(
      { traffic: { faults: { of: () => [] } }, folders: { peerCommands: { record } } } as never,
      trustState,
      release
    )
  const unreached = { isSlow: false }
  const hidden = faultsOf({ broken: null, unreached })
  t.alike([sent(hidden).faults, problemsOf(hidden)], [{ peerTest: { state: 'unreachable' } }, []])
  const bytes = Buffer.from(encodeStatusReport({ ...report, faults: hidden })).toString('hex')
  t.ok(bytes.endsWith('d50c0b756e726561636861626c65'), 'extension 213 keeps its bytes')

  const inDoubt = faultsOf({ broken: { release, command: 'run', cause: 'failed' }, unreached })
  const [text = ''] = problemsOf(inDoubt)
  t.ok(text.includes('NAT or a firewall') && !text.includes('ota.json'), text)
  const checks = [{ name: 'web', checks: ['peers' as const] }]
  t.alike(problemsOf(inDoubt, { checks }), [], 'the test passes against another node')
})

test('broken checks never displace the rest of a status report', (t) => {
  const long = {
    kind: 'metric',
    names: Array.from({ length: 8 }, () => 'n'.repeat(64)),
    cause: 'c'.repeat(500)
  }
  const { labels, faults } = sent({ brokenChecks: [long, long, long], behind: { forMs: 1 } })
  t.alike([labels, faults?.behind, faults?.brokenChecks?.length], [report.labels, { forMs: 1 }, 1])
})
