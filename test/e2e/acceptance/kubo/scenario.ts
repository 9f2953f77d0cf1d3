/**
 * Follows docs/maintainers.md and docs/run-a-node.md at terminals, with five maintainers, six members
 * and three followers. Without default timers, each release gets the plan `fast` and a short trial.
 */
import assert from 'node:assert/strict'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import { maintainerNames } from '../../../support/docs/people.ts'
import type { Typed } from '../../../support/terminal.ts'
import type { Community } from './community.ts'
import { Guides } from './guides.ts'
import { createRepositories, startsOf, transferFile, writeBuild } from './kubo.ts'
import type { Participant } from './participant.ts'

interface Story {
  readonly community: Community
  readonly guides: Guides
  readonly members: readonly Participant[]
  readonly followers: readonly Participant[]
  readonly newcomer: Participant
}

const operatorsOf = ({ members, followers }: Story): Participant[] => [...members, ...followers]
const firstOf = (people: readonly Participant[]): Participant => people[0] ?? assert.fail('nobody')
const crash = (script: string): string => script.replace('daemon', 'daemon --no-such-flag')

export async function followGuides(community: Community): Promise<void> {
  const guides = new Guides(community.options.signal)
  for (const name of maintainerNames) guides.maintainers.set(name, await community.add(name))
  const story = {
    community,
    guides,
    members: await community.addMany('member', 6),
    followers: await community.addMany('follower', 3),
    newcomer: await community.add('newcomer')
  }
  await createRepositories([...operatorsOf(story), story.newcomer])
  await firstRelease(story)
  const { promised, real } = await goodRelease(story)
  for (const step of [crashingRelease, lostKey, releaseWithNewKey]) await step(story)
  if (community.options.hasDefaultTimers)
    assert.ok(Math.abs(promised - real) <= real / 3, `${promised} min were promised, not ${real}`)
}

/** Returns the command's output. */
async function untilExit({ community }: Story, typed: Typed | null, expected = 0): Promise<string> {
  assert.ok(typed !== null, 'the section has no command with --ask')
  let code: number | null = null
  void typed.exit.then((value) => (code = value))
  await community.until("the author's command", () => code !== null, 120 * MINUTE)
  assert.equal(code, expected, typed.output())
  return typed.output()
}

/** Returns the author's command, once the third maintainer has signed. `second` takes Ben's part. */
async function release(
  { community, guides }: Story,
  version: string,
  { second = 'ben', editScript = (script: string): string => script } = {}
): Promise<Typed | null> {
  const { hasDefaultTimers } = community.options
  const ota = hasDefaultTimers ? {} : { handover: { warm: 0, observe: 10 } }
  for (const name of ['ana', 'cem'])
    writeBuild(guides.maintainer(name), version, { ota, editScript })
  const ben = guides.maintainer('ben')
  guides.maintainers.set('ben', guides.maintainer(second))
  const author = await guides.asMaintainers('Release', (line) =>
    line.replace('1.0.0', version).replace('--wait', hasDefaultTimers ? '$&' : '$& --plan fast')
  )
  guides.maintainers.set('ben', ben)
  return author
}

async function firstRelease(story: Story): Promise<void> {
  const { community, guides, members, followers } = story
  await guides.asMaintainers('Create the network')
  await guides.asMaintainers('Invite operators')
  for (const [index, member] of members.entries()) {
    guides.maintainer('ana').send(`kubo-${index + 1}.invite`, member, 'kubo.invite')
    await guides.asOperator(member, 'Join as a member')
  }
  for (const follower of followers) await guides.asOperator(follower, 'Follow the releases')
  await untilExit(story, await release(story, '1.0.0'))
  await guides.maintainer('ana').stop()
  await community.untilRunning('1.0.0', operatorsOf(story))
  for (const operator of [firstOf(members), firstOf(followers)]) {
    await guides.asOperator(operator, 'Check the node')
    await guides.asOperator(operator, 'Stay in control')
  }
  await transferFile(firstOf(members), firstOf(followers))
}

/** Returns the rollout's minutes, by the review and by the clock. */
async function goodRelease(story: Story): Promise<{ promised: number; real: number }> {
  const { community, members, followers } = story
  const author = await release(story, '1.1.0', { second: 'eva' })
  const startMs = performance.now()
  const output = await untilExit(story, author)
  const real = (performance.now() - startMs) / MINUTE
  const [plan = ''] = /^plan .*/m.exec(output) ?? []
  community.options.log(`the rollout took ${real.toFixed(1)} min; the review said: ${plan}`)
  await community.untilRunning('1.1.0', operatorsOf(story))
  await transferFile(firstOf(followers), firstOf(members))
  const [, time, unit] = /(?:about|at least) ([\d.]+) (min|h)/.exec(plan) ?? []
  return { promised: Number(time) * (unit === 'h' ? 60 : 1), real }
}

async function crashingRelease(story: Story): Promise<void> {
  await untilExit(story, await release(story, '1.2.0', { editScript: crash }), 17)
  await story.community.untilRunning('1.1.0', operatorsOf(story))
  await untilExit(story, await story.guides.asMaintainers('Stop a bad release'))
  const exposed = operatorsOf(story).filter((operator) => startsOf(operator).includes('1.2.0'))
  assert.match(exposed.map(({ name }) => name).join(), /^member-\d$/)
}

/** The lost key has signed the release in service, which a newcomer must still accept. */
async function lostKey(story: Story): Promise<void> {
  const { community, guides, members, newcomer } = story
  await firstOf(members).stop()
  guides.maintainers.set('eva', await community.add('eva-new-laptop'))
  await untilExit(story, await guides.asMaintainers('Replace a lost key'))
  await guides.asOperator(newcomer, 'Follow the releases')
  await community.untilRunning('1.1.0', [newcomer])
  assert.deepEqual(startsOf(newcomer), ['1.1.0'])
}

/** One member has been off since before the new trust, and returns after this rollout. */
async function releaseWithNewKey(story: Story): Promise<void> {
  const { community, guides, members, newcomer } = story
  await untilExit(story, await release(story, '1.3.0', { second: 'eva' }))
  await guides.asOperator(firstOf(members), 'Join as a member')
  await community.untilRunning('1.3.0', [...operatorsOf(story), newcomer])
  await transferFile(firstOf(members), newcomer)
}
