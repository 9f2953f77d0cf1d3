/** A release that redirects the requests which got content blocks the rollout. */
import test from 'brittle'
import { MINUTE } from '../../../../../lib/core/base/units.ts'
import { AnalysedNode, route } from '../../../../support/core/analysis.ts'

const paths = Array.from({ length: 10 }, (_, index) => `GET /page${'s'.repeat(index)}`)
/** The first `moved` of ten pages redirect `share` of their requests, and clients follow to the last. */
function site(moved: number, share = 1, each = 10) {
  const redirects = Math.round(share * each)
  const pages = paths.map(
    (path, at) => [path, route(each, 40, at < moved ? { redirects } : {})] as const
  )
  return { routes: { ...Object.fromEntries(pages), 'GET /login': route(1 + moved * redirects) } }
}

function upgraded(old = site(0), context: AnalysedNode['context'] = null): AnalysedNode {
  const node = new AnalysedNode({ isPaced: true }).serve(old, 20 * MINUTE)
  node.context = context
  return node.upgrade()
}

const holdAfter = (node: AnalysedNode, next: ReturnType<typeof site>) =>
  node.serve(next, 5 * MINUTE).serve(next, 5 * MINUTE).view.hold

test('the rollout is blocked from the point at which most content is redirected', (t) => {
  for (const each of [1, 10, 100]) {
    const blocked = [1, 2, 4, 5, 7, 8, 10].filter((moved) =>
      holdAfter(upgraded(site(0, 1, each)), site(moved, 1, each))
    )
    t.alike(blocked, [7, 8, 10], `${each} requests for each page`)
  }
  t.alike(
    [0.2, 0.4, 0.6, 0.8].filter((share) => holdAfter(upgraded(), site(10, share))),
    [0.6, 0.8]
  )
})

test('the block shows in the status, never sends the node back, and ends with the redirects', (t) => {
  const node = upgraded().serve(site(10)).serve(site(10)).serve(site(10))
  t.is(node.view.state, 'passed')
  t.ok(
    node.view.text.startsWith(
      'blocks the rollout; most requests that got content are now redirected'
    )
  )
  t.is(node.serve(site(0), MINUTE).view.hold, null)
})

test('redirects that the old version gave too, or that are accepted, block nothing', (t) => {
  t.is(holdAfter(upgraded(site(10)), site(10)), null)
  t.is(holdAfter(upgraded(site(8)), site(9)), null)
  for (const context of [
    { isHotfix: true },
    { isRollback: true },
    { accepted: ['redirects'] }
  ] as const)
    t.is(holdAfter(upgraded(site(0), context), site(10)), null, JSON.stringify(context))
})
