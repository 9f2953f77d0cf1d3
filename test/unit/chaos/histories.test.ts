import test from 'brittle'
import { defaultHistories, historyNamed, twentyReleases } from '../../e2e/chaos/histories.ts'
import { Rules, type NodeEvent } from '../../e2e/chaos/rules.ts'
import { drawBasicHistory, type History, type Quality } from '../../support/histories/history.ts'

function kindsOf(histories: readonly History[]): readonly string[] {
  const kinds = histories.flatMap(({ steps }) =>
    steps.flatMap((step): string[] => {
      if (step.tag === 'release') return [step.quality, step.via]
      return ['isOrderly' in step ? `${step.tag} ${step.isOrderly}` : step.tag]
    })
  )
  return [...new Set(kinds)].toSorted()
}

function rulesFor(...qualities: readonly Quality[]): Rules {
  const rules = new Rules()
  for (const [index, quality] of qualities.entries()) {
    const state = { isAborted: false, isHalted: false, hasServed: false, lost: new Set<string>() }
    const id = String(index + 1)
    rules.releases.push({ id, seq: index + 1, build: { label: id, quality }, ...state })
  }
  return rules
}

const start = (release: string): NodeEvent => ({
  ts: 1e4,
  event: 'edge',
  state: 'cutover',
  release
})

test('the ten replayed histories are small and have every kind of action', (t) => {
  const histories = defaultHistories.map(historyNamed)
  t.is(histories.length, 10)
  t.ok(histories.includes(twentyReleases))
  t.ok(histories.every(({ servers }) => servers <= 4))
  t.alike(
    kindsOf(histories),
    kindsOf(Array.from({ length: 200 }, (_, seed) => drawBasicHistory(seed)))
  )
})

test('a replay rejects the start of a release older than the one in service', async (t) => {
  const rules = rulesFor('good', 'good', 'crash')
  rules.onEvent('a', { ts: 0, event: 'completed', release: '2' }, [])
  await t.exception(() => rules.onEvent('new', start('1'), ['a']), /2 is in service/)
  await t.execution(() => rules.onEvent('cut off', start('1'), []))
  rules.onEvent('a', start('3'), [])
  await t.execution(() => rules.onEvent('a', start('2'), []), 'a rollback')
  await t.exception(() => rules.onEvent('a', start('1'), []), /2 is in service/)
})

test('a replay rejects the start of a halted release, and the halt of a good one', async (t) => {
  const rules = rulesFor('good', 'crash')
  rules.onEvent('a', { ts: 0, event: 'halted', release: '2' }, [])
  await t.exception(() => rules.onEvent('a', start('2'), []), /halted or aborted/)
  await t.exception(
    () => rules.onEvent('a', { ts: 0, event: 'halted', release: '1' }, []),
    /is good/
  )
})

test('a replay rejects a false verdict or exit code', async (t) => {
  const rules = rulesFor('errors')
  const release = rules.releases[0]!
  release.hasServed = true
  await t.execution(() => rules.onResult(release, 'halted', 17))
  await t.exception(() => rules.onResult(release, 'halted', 0), /exits 0/)
  for (const result of ['aborted', 'replaced'])
    await t.exception(() => rules.onResult(release, result, 17), /--wait says/)
  await t.exception(() => rules.onResult(release, 'completed', 0), /--wait says/)
})
