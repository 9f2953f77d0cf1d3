import test from 'brittle'
import { alloc, toHex } from '../../../../lib/core/base/bytes.ts'
import { DAY } from '../../../../lib/core/base/units.ts'
import { groupId } from '../../../../lib/core/cutover/guard/group-count.ts'
import { fromZ32, toZ32 } from '../../../../lib/core/trust/z32.ts'
import { reviewGroups, type GroupSubject } from '../../../../lib/publisher/review/group-review.ts'

const network = alloc(32)

function members(count: number, changes: Record<number, object> = {}, all = {}) {
  return Array.from({ length: count }, (_, i) => ({
    key: toZ32(alloc(32).fill(i)),
    name: `op-${i}`,
    member: true,
    channel: 'stable',
    release: 'old',
    state: 'running',
    ageMs: 0,
    labels: {},
    ...all,
    ...changes[i]
  }))
}

interface Options {
  readonly isChain?: boolean
  readonly isAsked?: boolean
  readonly hasMembers?: boolean
  readonly inviteLabels?: object
  readonly left?: string
}

function review(nodes: ReturnType<typeof members>, handover: object, options: Options = {}) {
  const { isChain = false, isAsked = true, hasMembers = true, inviteLabels = {}, left } = options
  const presence = new Map(left ? [[toHex(fromZ32(left)), { state: 'left' }]] : [])
  const pool = { presence, memberOf: () => ({ labels: inviteLabels }) }
  const metrics = { read: [{ progress: isChain }] }
  const result = reviewGroups({
    release: { channel: 'stable', policy: { plan: { nodes: nodes.length } } },
    otaJsons: [{ handover: { class: 'exclusive', ...handover }, metrics }],
    hasMembers,
    fleet: isAsked ? { network, nodes, pool } : null
  } as unknown as GroupSubject)
  return { ...result, text: result.warnings.join('\n') }
}

const one = { maxUnavailable: 1 }
const away = { state: 'offline', group: undefined }
const reporting = (count: number, id = '') => ({ group: { id, members: count, ...one } })

test('the review counts a member that is away, and says that the rollout will wait', (t) => {
  const { text, isBlocked, lines } = review(members(3, { 2: away }), one)
  t.ok(isBlocked)
  t.ok(/^the rollout will wait for op-2, which does not answer: [^\n]*$/.test(text), text)
  t.ok(lines[0]?.startsWith('3 members'))
  t.ok(review(members(3), one, { left: members(3)[2]!.key }).isBlocked, 'after an orderly stop')
  t.ok(review(members(3, { 1: { state: 'down' } }), one).text.includes('op-1, whose app is down'))
  t.ok(review(members(3, { 2: away }, reporting(3)), {}).isBlocked, 'under the running limit')
  t.ok(review(members(3, {}, reporting(4)), one).text.includes('an unlisted member'))
})

test('the review expects no wait for a member that the guard does not wait for', (t) => {
  const cases = {
    'all are there': review(members(3), one),
    'the release raises the limit': review(members(5, { 2: away }, reporting(5)), {
      maxUnavailable: 2
    }),
    'no limit': review(members(3, { 2: away }), {}),
    'revoked, or a follower': review(members(4, { 2: { ...away, member: false } }), one),
    'another channel': review(members(4, { 2: { ...away, channel: 'beta' } }), one),
    'gone before the limit': review(members(4, { 2: { ...away, ageMs: 2 * DAY } }), one),
    'unknown to the nodes': review(members(4, { 2: away }, reporting(3)), one)
  }
  for (const [name, { isBlocked, text }] of Object.entries(cases))
    t.alike([isBlocked, text], [false, ''], name)
})

test('groupBy leaves out a member without a vote, if the nodes can know its label', (t) => {
  const limit = { ...one, groupBy: 'role' }
  const [labels, own] = [{ role: 'validator' }, { role: 'relay' }]
  const relay = { 4: { ...away, labels: own } }
  const inForce = reporting(4, groupId(network, 'role', labels)!)
  const invited = review(members(5, relay, { labels }), limit, { inviteLabels: own })
  t.alike([invited.isBlocked, invited.lines[0]?.split(';')[0]], [false, '4 members'])
  t.absent(review(members(5, relay, { labels, ...inForce }), limit).isBlocked)
  t.ok(review(members(5, relay, { labels }), limit).isBlocked, 'it has never stated its label')
  const three = members(4, { 3: { labels: own } }, { labels })
  t.ok(review(three, limit, { isChain: true }).text.startsWith('op-0, op-1, op-2: under handover'))
})

test('a release with a progress reading is warned of a limit that leaves two thirds or less', (t) => {
  const warned = (handover: object, options: Options): number[] =>
    [1, 3, 4, 5, 6, 7].filter((count) =>
      review(members(count), handover, options).text.includes('two thirds')
    )
  const isChain = true
  t.alike(warned(one, { isChain }), [3])
  t.alike(warned({ maxUnavailable: 2 }, { isChain }), [5, 6], 'smaller ones lose the majority')
  t.alike(warned({ maxUnavailable: 2 }, { isChain, isAsked: false }), [5, 6])
  t.alike(warned({}, { isChain }), [3, 5, 6, 7], 'the default')
  t.alike(warned({ class: 'overlap' }, { isChain }), [])
  t.alike(warned({}, { isChain, hasMembers: false }), [])
  t.alike([warned(one, {}), warned({}, {})], [[], []], 'a store that needs a majority')
  t.ok(review(members(7), {}, { isChain }).text.endsWith('set it to 2'))
})

test('names are safe for a terminal', (t) => {
  t.absent(review(members(3, { 2: { ...away, name: '\u001B[2J' } }), one).text.includes('\u001B'))
})
