import test from 'brittle'
import { SECOND } from '../../../../lib/core/base/units.ts'
import {
  judgeGroup,
  trackDowntimes,
  type Downtimes
} from '../../../../lib/core/cutover/guard/group-harm.ts'
import type { MemberHealth } from '../../../../lib/core/cutover/guard/group-view.ts'

/** The verdict after each answer of one member, which come fifteen seconds apart. */
function verdicts(...answers: MemberHealth[]): string {
  let downtimes: Downtimes = new Map()
  const all = answers.map((health, round) => {
    const view = new Map<string, MemberHealth>([
      ['a', 'healthy'],
      ['b', health]
    ])
    downtimes = trackDowntimes(downtimes, view, round * 15 * SECOND)
    return judgeGroup(view, downtimes)
  })
  return all.join(' ')
}

test('a member that keeps failing or stays silent blocks a canary until it is healthy', (t) => {
  t.is(verdicts('failing', 'failing', 'failing', 'healthy'), 'waiting waiting failing passed')
  t.is(verdicts('silent', 'silent', 'silent', 'healthy'), 'waiting waiting silent passed')
})

test('a member in a crash loop blocks a canary', (t) => {
  t.is(
    verdicts('failing', 'restarting', 'failing', 'restarting'),
    'waiting waiting failing failing'
  )
})

test('an election or the upgrade of another member only delays a canary', (t) => {
  t.is(verdicts('failing', 'restarting', 'restarting', 'healthy'), 'waiting waiting waiting passed')
  t.is(verdicts('failing', 'healthy', 'failing', 'healthy'), 'waiting passed waiting passed')
})

test('a canary does not pass before its group has answered', (t) => {
  t.is(judgeGroup(null, new Map()), 'waiting')
})
