import { alloc, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { DAY } from '../../../../lib/core/base/units.ts'
import { remedy, type Problem } from '../../../../lib/core/problems/problem.ts'
import type { DashboardData, NodeRow } from '../../../../lib/publisher/fleet/types.ts'
import {
  statusSigningInput,
  type StatusRecord
} from '../../../../lib/core/records/frames/status.ts'
import {
  encodeStatusReport,
  type StatusReport
} from '../../../../lib/core/records/status-report.ts'
import { headlineOf } from '../../../../lib/publisher/fleet/headline.ts'
import { countServing } from '../../../../lib/publisher/fleet/node-rows.ts'
import { rolloutRows } from '../../../../lib/publisher/fleet/rollout-rows.ts'
import { countedNodes } from '../../../../lib/publisher/fleet/rollout-state.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { keyPairFromSeed, sign } from '../../../../lib/core/trust/keys.ts'

const atMs = 1_760_000_000_000

export function makeReport(fields: Partial<StatusReport> = {}): StatusReport {
  const none = { running: null, target: null, reason: null, rollout: null, rates: null }
  return {
    name: 'web',
    labels: [],
    kind: 'daemon',
    channel: 'stable',
    state: 'running',
    ...none,
    ...fields
  }
}

/** A record signed by a key derived from the name. */
export function makeRecord(
  name: string,
  seq = 1,
  network: Bytes = alloc(32),
  fields: Partial<StatusReport> = {}
): StatusRecord {
  const pair = keyPairFromSeed(hash([Buffer.from(name)]))
  const signed = { key: pair.key, seq, body: encodeStatusReport(makeReport({ name, ...fields })) }
  return { ...signed, signature: sign(statusSigningInput(network, signed), pair), ageMs: 0 }
}

export function makeRow(name: string, fields: Partial<NodeRow> = {}): NodeRow {
  return {
    key: name,
    name,
    labels: {},
    kind: 'daemon',
    member: true,
    channel: 'stable',
    release: 'one',
    version: '1.0.0',
    target: 'two',
    state: 'waiting',
    ageMs: 3_000,
    reason: null,
    rates: null,
    rollout: null,
    detail: '',
    ...fields
  }
}

export function makeProblem(name: string): Problem {
  return {
    kind: 'errors',
    severity: 'critical',
    channel: 'stable',
    node: { key: name, name },
    release: 'two',
    text: '25.0 % of requests fail on 2.0.0',
    figure: { value: 0.25, unit: 'ratio' },
    remedies: [remedy('to stop 2.0.0', { kind: 'abort', release: 'two' })]
  }
}

/** A fleet whose second release is in `state`. */
export function makeFleet(
  state: string,
  nodes: readonly NodeRow[] = [makeRow('web')]
): DashboardData {
  const release = { channel: 'stable', release: 'two', label: '2.0.0', state }
  const rates = {
    old: { requests: 1_000, errors: 1, p50Ms: 4, p95Ms: 12 },
    new: { requests: 200, errors: 50, p50Ms: 5, p95Ms: 30 }
  }
  const stages = [
    { reach: '5.0 %', durationMs: 600_000, state: 'current' },
    { reach: '100.0 %', durationMs: 600_000, state: 'pending' }
  ] as const
  const counts = { nodes: nodes.length, running: 1, failures: 0 }
  return {
    atMs,
    peers: 3,
    ageMs: 3_000,
    sample: false,
    total: nodes.length,
    nodes,
    network: 'net',
    name: 'shop',
    trust: { version: 1, expiresMs: atMs + 300 * DAY, warning: null, threshold: 1, signers: ['a'] },
    problems: [],
    rollouts: [
      {
        ...release,
        ...counts,
        serving: countServing(countedNodes(nodes)),
        headline: headlineOf(release.label, state),
        rows: rolloutRows({ release: 'two', nodes: countedNodes(nodes), outcome: null }),
        summary: `2.0.0 is ${state}.`,
        clauses: [{ kind: 'verdict', text: `2.0.0 is ${state}` }],
        stages,
        leftMs: 900_000,
        rates
      }
    ],
    releases: [{ ...release, issuedMs: atMs, signers: ['a'], resume: 0 }],
    otherRows: [],
    adoption: { two: [[atMs - 60_000, 1, nodes.length]] }
  }
}
