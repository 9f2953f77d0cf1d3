/** The stored form of the declared checks. */
import * as json from '../../../records/json-format.ts'
import type { DeclaredChecks } from './checks.ts'
import type { Movement, Rises } from './movement.ts'
import { peerStates, type PeerCheck } from './peer-test.ts'
import { progressBases } from './progress-facts.ts'
import { progressStates, type ProgressCheck } from './progress-verdict.ts'
import { readingStates, type ReadingCheck } from './readings.ts'

const strings = json.array(json.string)

const storedReading = json.struct({
  name: json.string,
  bad: json.oneOf('down', 'up'),
  usual: json.number,
  worst: json.optional(json.number),
  mustGrow: json.boolean,
  spanMs: json.number,
  graceMs: json.number,
  state: json.oneOf(...readingStates),
  recent: json.array(json.struct({ durationMs: json.number, count: json.count, sum: json.number })),
  unpassedMs: json.number,
  failedValue: json.nullable(json.number),
  holdMs: json.withDefault(json.number, 0),
  startMs: json.withDefault(json.nullable(json.number), null)
})

/** Version 0.30.0 requires `mustGrow`, and has no `worst`. */
const reading = json.converted(
  storedReading,
  ({ mustGrow: _mustGrow, worst, ...rest }): ReadingCheck => ({
    ...rest,
    worst: worst ?? rest.usual
  }),
  (check) => ({ ...check, mustGrow: false })
)

const progress: json.Format<ProgressCheck> = json.struct({
  name: json.string,
  isGauge: json.boolean,
  basis: json.withDefault(json.oneOf(...progressBases), 'guessed'),
  usual: json.struct({
    kind: json.oneOf('rising', 'unproven', 'constant'),
    gapMs: json.number,
    gaps: json.count,
    longestPauseMs: json.number
  }),
  spanMs: json.number,
  graceMs: json.number,
  oldValue: json.number,
  earlierPauseMs: json.number,
  hadStopped: json.boolean,
  stoodBeforeUpgrades: json.withDefault(json.boolean, false),
  standing: json.withDefault(
    json.nullable(json.struct({ wasTrailing: json.boolean, othersWereRising: json.boolean })),
    null
  ),
  lastStop: json.withDefault(
    json.nullable(
      json.struct({
        pauseMs: json.number,
        oldVersionMs: json.number,
        hasEnded: json.boolean,
        isRepeat: json.boolean
      })
    ),
    null
  ),
  passFromMs: json.withDefault(json.number, 0),
  isTotal: json.boolean,
  state: json.oneOf(...progressStates),
  isOverdue: json.withDefault(json.boolean, false),
  abstains: json.withDefault(json.boolean, false),
  value: json.nullable(json.number),
  othersValue: json.nullable(json.number),
  ageMs: json.number,
  pauseMs: json.number,
  longestPauseMs: json.withDefault(json.number, 0),
  catchUpMs: json.nullable(json.number),
  hasRisen: json.boolean,
  falls: json.count,
  lag: json.nullable(json.struct({ forMs: json.number, own: json.number, others: json.number })),
  isBehind: json.boolean,
  isPauseShared: json.boolean,
  slowestMs: json.number,
  startMs: json.withDefault(json.number, 0)
})

const rises: json.Format<Rises> = json.struct({
  list: json.array(json.struct({ atMs: json.number, gapMs: json.number })),
  pauseMs: json.number,
  longestPauseMs: json.number,
  longestAtMs: json.number
})

export const movementFormat: json.Format<Movement> = json.struct({
  release: json.string,
  fromMs: json.number,
  seenMs: json.number,
  value: json.number,
  fallsMs: json.array(json.number),
  resetFrom: json.withDefault(json.nullable(json.number), null),
  asGauge: rises,
  asCounter: rises
})

const peers: json.Format<PeerCheck> = json.struct({
  testers: strings,
  state: json.oneOf(...peerStates),
  graceMs: json.number,
  ageMs: json.number,
  waitMs: json.number,
  hasFailedRound: json.boolean,
  last: json.struct({
    passed: strings,
    failed: strings,
    addressFailure: json.nullable(json.string)
  })
})

export const declaredFormat: json.Format<DeclaredChecks> = json.struct({
  readings: json.array(reading),
  progress: json.withDefault(json.array(progress), []),
  removed: strings,
  uncompared: strings,
  faults: json.withDefault(
    json.array(json.struct({ signal: json.string, cause: json.string })),
    []
  ),
  peers: json.nullable(peers),
  finding: json.nullable(json.string),
  unconfirmed: json.withDefault(json.nullable(json.string), null),
  worse: json.withDefault(
    json.nullable(json.struct({ name: json.string, forMs: json.number })),
    null
  ),
  isAwaited: json.withDefault(json.boolean, false),
  standstill: json.withDefault(json.nullable(json.string), null),
  oldVersionMs: json.nullable(json.number),
  replacesTraffic: json.boolean
})
