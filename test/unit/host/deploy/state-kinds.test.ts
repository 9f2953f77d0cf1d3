/** Comparison of record counts and hashes per kind of state, before and after a migration. */
import test from 'brittle'
import {
  findDataLoss,
  checkResultProblem,
  type CheckedState
} from '../../../../lib/host/deploy/state/transition.ts'
import type { CheckResult } from '../../../../lib/core/records/ota-json/hook-result.ts'
import type { Kind, StateRules } from '../../../../lib/core/records/ota-json/types.ts'

type Kinds = Readonly<Record<string, Partial<Kind>>>
type Counts = Readonly<Record<string, number | readonly [number, string]>>

function side(kinds: Kinds, counts: Counts | null, schema = 1): CheckedState {
  const defaults = { is: 'durable', count: 'same' } as const
  const rules: StateRules = {
    class: 'snapshot',
    schema,
    from: [],
    downTo: [],
    lossOk: false,
    shared: false,
    snapshot: 'crash',
    retired: [],
    kinds: new Map(Object.entries(kinds).map(([name, kind]) => [name, { ...defaults, ...kind }]))
  }
  return { rules, found: counts === null ? null : result(counts, schema) }
}

function result(counts: Counts, schema: number): CheckResult {
  const kinds = Object.entries(counts).map(([name, value]) => {
    const [count, hash] = typeof value === 'number' ? [value, null] : value
    return [name, { count, hash }] as const
  })
  return { schema, kinds: new Map(kinds) }
}

const noneRetired = (): boolean => false
const users = { users: {} }

test('a check must count exactly the durable kinds and report its own schema', (t) => {
  t.is(checkResultProblem(side(users, { users: 3 })), null)
  t.is(checkResultProblem(side(users, null)), null, 'there is no check')
  t.is(checkResultProblem(side({ cache: { is: 'ephemeral' } }, {})), null)
  t.is(checkResultProblem(side({ store: { is: 'inPlace' } }, {})), null)
  t.is(checkResultProblem(side(users, {})), 'the check did not count kind "users"')
  const more = 'the check found kind "rows", which is not declared'
  t.is(checkResultProblem(side(users, { users: 3, rows: 1 })), more)
  const { rules } = side(users, null)
  const other = { rules, found: result({ users: 3 }, 2) }
  t.is(checkResultProblem(other), 'the check found schema 2, the version has 1')
})

test('counts are compared by the rule of the new version', (t) => {
  const after = (count: Kind['count'], now: number) => side({ users: { count } }, { users: now }, 2)
  const before = side(users, { users: 3 })
  const cases: readonly (readonly [Kind['count'], number, boolean])[] = [
    ['same', 3, true],
    ['same', 2, false],
    ['same', 4, false],
    ['atLeast', 4, true],
    ['atLeast', 2, false],
    ['any', 0, true]
  ]
  for (const [count, now, passes] of cases) {
    t.is(findDataLoss(before, after(count, now), noneRetired) === null, passes, `${count} ${now}`)
  }
  t.is(
    findDataLoss(before, after('same', 2), noneRetired),
    'kind "users" counted 3 before and 2 after'
  )
})

test('a missing kind is lost unless it is retired', (t) => {
  const before = side({ users: {}, index: {} }, { users: 3, index: 9 })
  const after = side(users, { users: 3 }, 2)
  t.is(findDataLoss(before, after, noneRetired), 'kind "index" is neither kept nor retired')
  t.is(
    findDataLoss(before, after, (name) => name === 'index'),
    null
  )
  const empty = side(users, {}, 2)
  t.is(findDataLoss(side(users, { users: 3 }), empty, noneRetired), 'kind "users" is gone')
  const cache = side({ cache: { is: 'ephemeral' } }, { cache: 3 })
  t.is(findDataLoss(cache, side({}, {}, 2), noneRetired), null, 'ephemeral kinds may vanish')
  const inPlace = side({ users: { is: 'inPlace' } }, {}, 2)
  t.is(
    findDataLoss(side(users, { users: 3 }), inPlace, noneRetired),
    null,
    'in-place kinds are not counted'
  )
})

test('hashes must match for an unchanged kind when both sides have one', (t) => {
  const before = side(users, { users: [3, 'aa'] })
  t.is(findDataLoss(before, side(users, { users: [3, 'aa'] }), noneRetired), null)
  t.is(
    findDataLoss(before, side(users, { users: [3, 'bb'] }), noneRetired),
    'kind "users" has a different hash'
  )
  t.is(findDataLoss(before, side(users, { users: 3 }), noneRetired), null)
  const loose = side({ users: { count: 'atLeast' } }, { users: [3, 'bb'] })
  t.is(findDataLoss(before, loose, noneRetired), null)
})
