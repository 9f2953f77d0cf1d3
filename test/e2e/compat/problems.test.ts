/** A publisher of 0.34.0 and of this build each show the same for the nodes of both. */
import test from 'brittle'
import { MINUTE } from '../../../lib/core/base/units.ts'
import { listProblems } from '../../../lib/core/problems/list.ts'
import {
  decodeStatusReport,
  encodeStatusReport,
  type StatusReport
} from '../../../lib/core/records/status-report.ts'
import { buildNodeRows } from '../../../lib/publisher/fleet/node-rows.ts'
import { resultOnNodes } from '../../../lib/publisher/guards/failed-releases.ts'
import { isStoppedByOutput } from '../../../lib/publisher/release/stopped-by-output.ts'
import {
  newId,
  newRelease,
  oldId,
  oldRelease,
  reportIn,
  situations,
  thisNode,
  type Situation
} from '../../support/daemon/reported-situations.ts'
import { load, released, lastRelease } from './builds.ts'

const current = {
  ...thisNode,
  encodeStatusReport,
  decodeStatusReport,
  buildNodeRows,
  listProblems,
  resultOnNodes,
  isStoppedByOutput
}
type Code = typeof current

const modules = [
  'rollout/analysis/driver',
  'rollout/analysis/view',
  'daemon/node/views/fault-monitor',
  'daemon/status/publish-status',
  'records/status-report',
  'publisher/fleet/node-rows',
  'problems/list-problems',
  'publisher/guards/failed-releases',
  'publisher/release/stopped-by-output'
]

async function loadReleased(): Promise<Code> {
  const build = await released(lastRelease)
  return Object.assign({}, ...(await Promise.all(modules.map((path) => load(build, path)))))
}

const key = new Uint8Array(32).fill(9)
const pool = { memberOf: () => ({ labels: {} }), reporters: () => [], isOpen: false }
const facts = [
  { release: newRelease, label: '2.0.0', hasSelector: false },
  { release: oldRelease, label: '1.0.0', hasSelector: false }
]

/** What a publisher shows and concludes for this status, at each point of the rollout. */
function shown(publisher: Code, bytes: Uint8Array) {
  const statuses = [{ key, ageMs: 0, report: publisher.decodeStatusReport(bytes) }]
  const input = { statuses, census: [], releases: [], pool, nowMs: 0, ageMaxMs: MINUTE }
  const nodes = publisher.buildNodeRows(input as never)
  const problems = ([null, 'halted', 'aborted', 'completed'] as const).map((outcome) => {
    const rollout = { release: newRelease, outcome, retrying: new Set<string>() }
    const release = outcome === 'completed' ? newRelease : oldRelease
    const inService = { release, forMs: Infinity }
    const channel = { channel: 'stable', releases: facts, rollout, inService, nodes }
    return publisher.listProblems({ channels: [channel] })
  })
  const status = { nodeRows: nodes, release: { id: newId }, view: { canaries: 0, failures: 0 } }
  const fleet = { pool, statuses }
  return {
    problems,
    rows: nodes.map(({ state, detail }) => ({ state, detail })),
    results: [oldId, newId].map((id) => publisher.resultOnNodes({ id }, status)),
    acceptsOutput: publisher.isStoppedByOutput({ controls: [] } as never, newId, fleet as never)
  }
}

const options = { timeout: 10 * MINUTE }

test('each publisher shows the same for old and new nodes', options, async (t) => {
  const old = await loadReleased()
  for (const [name, situation] of Object.entries<Situation>(situations))
    for (const hasOwnArguments of [false, true]) {
      const [fromOld, fromNew] = [old, current].map((node) =>
        node.encodeStatusReport(reportIn(situation, { node, hasOwnArguments }))
      )
      const label = `${name}${hasOwnArguments ? ', with own arguments' : ''}`
      t.alike(shown(old, fromNew!), shown(old, fromOld!), `0.34.0 on ${label}`)
      t.alike(shown(current, fromOld!), shown(current, fromNew!), `this build on ${label}`)
    }
})

/** The same status with other words, and the same kinds. */
function reworded(report: StatusReport): StatusReport {
  const { reason, faults } = report
  const regression = faults?.regression && { ...faults.regression, finding: 'other words' }
  return {
    ...report,
    reason: reason && { ...reason, text: 'other words' },
    ...(regression && { faults: { ...faults, regression } })
  }
}

/** All but the texts. */
function conclusions(publisher: Code, report: StatusReport): string {
  const all = shown(publisher, encodeStatusReport(report))
  return JSON.stringify(all, (name, value) => (['text', 'detail'].includes(name) ? null : value))
}

/** The situations in which other words change what the publisher concludes. */
const misledIn = (publisher: Code): readonly string[] =>
  Object.entries<Situation>(situations).flatMap(([name, situation]) => {
    const report = reportIn(situation)
    return conclusions(publisher, report) === conclusions(publisher, reworded(report)) ? [] : name
  })

test('this build depends on the kinds, and not on the sentences', (t) => {
  t.alike(misledIn(current), [])
})
