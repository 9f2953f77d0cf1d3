/** A sample of `npm run suite -- outages --words`, and the incidents in which the words were once untrue. */
import test from 'brittle'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { withoutOutlook } from '../../support/histories/words/outlook-checker.ts'
import type { WordsHistory } from '../../support/histories/words/types.ts'
import { drawWordsHistory, playWords } from '../../support/histories/words/words-history.ts'

const slow = { timeout: 600_000 }

const outage: WordsHistory = {
  ...drawWordsHistory(1),
  servers: 1,
  followers: 0,
  rollout: 'default',
  handover: 'overlap',
  web: 'requests',
  worker: 'none',
  isWordingKnown: false,
  from: 'first',
  afterMs: 2 * SECOND,
  forMs: 3 * MINUTE,
  defectMs: null,
  migration: 'none',
  missingRoute: null,
  hasShadows: false,
  stepsFrom: 'handover',
  hasSlowQuery: false,
  coldMs: 0,
  followsHints: false,
  actions: [],
  actionsFrom: 'steps'
}

/** The first line of each screen of `ota-publish status`, apart from the outlook, and all of the trace. */
async function read(changes: Partial<WordsHistory>) {
  const { violation, trace } = await playWords({ ...outage, ...changes }, { logsScreens: true })
  const screens = trace.filter((entry) => entry.includes('$ ota-publish status\n'))
  const firstLines = screens.map((screen) => {
    const lines = screen.split('\n').map((line) => line.slice(17))
    return withoutOutlook({ lines })[1]!.replace(/ +/g, ' ')
  })
  const says = (pattern: RegExp): boolean => firstLines.some((line) => pattern.test(line))
  return { violation, says, text: trace.join('\n') }
}

test('the words are true in random incidents', slow, async (t) => {
  for (const seed of [3, 4, 61]) t.is((await playWords(drawWordsHistory(seed))).violation, null)
})

test('an outage names its route, and the attempt after it is no alarm', slow, async (t) => {
  const { violation, says } = await read({})
  t.is(violation, null)
  t.ok(says(/^PROBLEM both 2.0.0 and the previous version fail .*POST \/pay \(0 → 100 %\)/))
  t.ok(says(/^problem both .* were affected .*the app works again; 2.0.0 is not blamed$/))
})

test(
  'a release is not called failed because an outage has failed its rollback',
  slow,
  async (t) => {
    const { violation, text } = await read({
      web: 'probe',
      afterMs: 70 * SECOND,
      forMs: 100 * SECOND
    })
    t.is(violation, null)
    t.ok(text.includes('edge stuck') && text.includes('the app works again'))
  }
)

test('a route that fails before and after a rollback is called an outage', slow, async (t) => {
  const actions = [{ action: 'rollback', afterMs: 30 * SECOND }] as const
  const { violation, says } = await read({
    from: 'completion',
    afterMs: MINUTE,
    forMs: 5 * MINUTE,
    actions,
    actionsFrom: 'outage'
  })
  t.is(violation, null)
  t.ok(says(/^PROBLEM both 3.0.0 and 2.0.0 fail .*as in an outage: errors on POST \/pay/))
})

test('a slow route is named, in a public network only on the node', slow, async (t) => {
  const bad = { web: 'none', hasSlowQuery: true, defectMs: 0, forMs: 0 } as const
  for (const [rollout, route] of [
    ['default', 'GET /products'],
    ['open', 'one route']
  ] as const) {
    const { violation, says, text } = await read({ ...bad, rollout })
    t.is(violation, null)
    t.ok(says(new RegExp(`measures worse so far: slower on ${route} \\(p95 [\\d.]+ → \\d+ ms\\)`)))
    t.ok(text.includes('slower on GET /products'))
  }
})

test('a good release that is slow for half a minute has no problem', slow, async (t) => {
  const { violation, says } = await read({ forMs: 0, coldMs: 30 * SECOND })
  t.alike([violation, says(/^problem/i)], [null, false])
})

test('apply names a full disk instead of saying that the release starts now', slow, async (t) => {
  const actions = [
    { action: 'full-disk', afterMs: SECOND },
    { action: 'apply-now', afterMs: SECOND }
  ] as const
  const { violation, text } = await read({ stepsFrom: 'rollback', actions })
  t.is(violation, null)
  t.ok(text.includes('apply waits for out of disk space'))
})
