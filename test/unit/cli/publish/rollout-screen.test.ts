/** The rows of a rollout, and what the live view leaves on a terminal. */
import test from 'brittle'
import { RolloutPrinter } from '../../../../lib/cli/publish/output/rollout-printer.ts'
import { fleetLines, plainLayout } from '../../../../lib/cli/publish/output/rollout-screen.ts'
import { Output } from '../../../../lib/cli/shared/output.ts'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { impactOf, rolloutRows } from '../../../../lib/publisher/fleet/rollout-rows.ts'
import type { NodeRow } from '../../../../lib/publisher/fleet/types.ts'
import { openTerminal } from '../../../support/cli/terminal-emulator.ts'
import { makeFleet, makeProblem, makeRow } from '../../../support/publisher/dashboard/samples.ts'

const flags = {
  program: 'p',
  json: false,
  long: false,
  quiet: false,
  verbose: false,
  progress: true
}
const noFigures = { recent: null, progress: null, impact: null }
const recent = { requests: 1_000, errors: 1, p95Us: 40_000 }
const rates = {
  release: 'two',
  old: { requests: 1_000, errors: 1, p50Ms: 4, p95Ms: 41 },
  new: { requests: 300, errors: 99, p50Ms: 4, p95Ms: 44 }
}
const awaits = { kind: 'warm-up', requests: 0, needed: 0, leftMs: null }

/** The last `canaries` of the nodes are measuring the release. */
function viewOf(size: number, canaries: number, others: Partial<NodeRow> = {}) {
  const canary = { release: 'two', version: '2.0.0', rates, pace: { requestsPerHour: 0, awaits } }
  const nodes = Array.from({ length: size }, (_, index) =>
    makeRow(
      `web-${index + 1}`,
      index >= size - canaries ? canary : { figures: { ...noFigures, recent }, ...others }
    )
  )
  const pending = new Set(nodes.slice(size - canaries).map(({ key }) => key))
  const rows = rolloutRows({ release: 'two', nodes, outcome: null, pending })
  const fleet = makeFleet('filling', nodes)
  return { ...fleet, rollouts: [{ ...fleet.rollouts[0]!, rows }] }
}

const tableOf = (view: ReturnType<typeof viewOf>): readonly string[] => {
  const lines = fleetLines(view, plainLayout, () => [])
  return lines.slice(lines.indexOf('') + 1)
}

test('a canary has its figures before and now, beside those of the other nodes', (t) => {
  t.alike(tableOf(viewOf(2, 1)), [
    'NODE   VERSION  STATE      ERRORS        P95',
    'web-2  2.0.0    measuring  0.1 → 33.0 %  41 → 44 ms  worse than the old version so far, but it may still be warming up',
    'web-1  1.0.0    running    0.1 %         40 ms'
  ])
})

test('a reading that shows progress has columns of its own', (t) => {
  const rises = { name: 'height', gapMs: 0, gaps: 0, intervalMs: 0, awaited: 0, fromMs: 0 }
  const timing = { runningMs: null, handoverMs: null, readingGapMs: null, rises }
  const figures = { ...noFigures, progress: { value: 3_500_012, sinceRiseMs: 7 * MINUTE } }
  const pace = { requestsPerHour: 0, awaits: null, timing }
  t.alike(tableOf(viewOf(1, 0, { figures, pace, ageMs: 0 })), [
    'NODE   VERSION  STATE    HEIGHT     LAST RISE',
    'web-1  1.0.0    running  3,500,012  7 min ago'
  ])
})

test('a large fleet lists its canaries and exceptions, and counts the others', (t) => {
  const names = tableOf(viewOf(200, 2)).map((line) => line.split('  ')[0])
  t.alike(names, ['NODE', 'web-199', 'web-200', 'and 198 more nodes'])
})

test('programs that are all closed are counted, and are no alarm', (t) => {
  const view = viewOf(6, 0, { kind: 'library', state: 'offline', lastState: 'running' })
  const [first] = fleetLines(view, plainLayout, () => [])
  t.is(first?.replace(/ +/, ' '), 'nodes 6 nodes, none serving: 6 offline')
})

test('nodes that do not serve come first in the view, and show no old figures', (t) => {
  const gone = { state: 'offline', lastState: 'running', departure: 'stopped' } as const
  const view = viewOf(2, 0, gone)
  t.is(fleetLines(view, plainLayout, () => [])[0], 'nodes    0 of 2 serving: 2 shut down')
  t.is(tableOf(view)[1], 'web-1  1.0.0    shut down  last seen 3 s ago')
})

test('the summary adds up all attempts, and falls back to the rates of an older node', (t) => {
  const impact = {
    release: 'two',
    requests: 700,
    failed: 1,
    unanswered: 4,
    crashes: 2,
    hadOutage: false
  }
  const nodes = [
    makeRow('older', { rates }),
    makeRow('newer', {
      release: 'two',
      rates,
      figures: { ...noFigures, impact },
      pace: { requestsPerHour: HOUR / 100, awaits: null },
      pause: { stopsFirst: true, expectedMs: null, last: { release: 'two', ms: 2_000 } }
    }),
    makeRow('other', { figures: { ...noFigures, impact: { ...impact, release: 'one' } } })
  ]
  t.is(
    impactOf({ release: 'two', nodes, outcome: 'halted' })?.text,
    'it ran on 2 of 3 nodes, and 1 went back; 100 of 1,000 requests failed (10.0 %), and 4 were delayed or unanswered; 2 crashes; the app paused for 2 s on 1 node, which affected about 20 requests'
  )
})

test('at any size, redraws keep what was above, and leave only the summary', async (t) => {
  for (const columns of [40, 80, 200])
    for (const size of [1, 3, 200]) {
      const { stream, read } = openTerminal({ columns, rows: 24, hasColors: columns !== 80 })
      const out = new Output(stream, stream, flags)
      const printer = new RolloutPrinter(out)
      out.note('publish? [y/N] y')
      for (const canaries of [0, size, 1]) {
        const problems = canaries === 1 ? [makeProblem('宽\u001b[2J')] : []
        printer.show({ ...viewOf(size, canaries), problems }, () => [])
        const screen = await read()
        t.absent(
          screen.some((line) => line.startsWith('as of')),
          'colours keep the indentation'
        )
        const isWhole = screen[0] === 'publish? [y/N] y' && screen.length <= 24
        t.ok(
          isWhole && screen[1]!.startsWith(`nodes    ${size} of ${size} serving`),
          screen.join('\n')
        )
      }
      printer.end(viewOf(size, 0))
      const left = (await read()).filter((line) => /^(nodes|PROBLEM|publish)|█|░/.test(line))
      t.is(left.length, 2, left.join('\n'))
    }
})

test('only a terminal that wants colours gets them', (t) => {
  const painted = [{ hasColors: () => true }, { hasColors: () => false }, {}].map((terminal) => {
    const stream = { write: String, ...terminal }
    return new Output(stream, stream, flags).paint('bad', 'text')
  })
  t.alike(painted, ['\u001b[31mtext\u001b[39m', 'text', 'text'])
})
