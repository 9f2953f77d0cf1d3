/** Releases with another plan than the default, and the approvals that they wait for. */
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { withApprovalExtensions } from '../../../../lib/core/records/authority/approval-extensions.ts'
import { withFollowerSpread } from '../../../../lib/core/records/authority/policy-extensions.ts'
import { withLastingBlock } from '../../../../lib/core/records/authority/pace-extension.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import type { Release } from '../../../../lib/core/records/authority/release.ts'
import { compilePlan, withFixes } from '../../../../lib/core/rollout/plan/presets.ts'
import { fromZ32 } from '../../../../lib/core/trust/z32.ts'
import { keyOf } from '../../core/statements.ts'
import type { Published } from '../published.ts'
import type { InputEvent, Occasion } from './event.ts'
import { windowIn } from './operator-events.ts'
import { Operator } from './operator.ts'
import { keys } from './signers.ts'

export type SignerEvent = InputEvent<{ readonly newest: Published }>

/** Publishes a release, which is good half of the time. `note` gets it before any node does. */
async function publish(
  { world, step }: Occasion,
  change: (body: Release) => Partial<Release>,
  note: (release: Published) => unknown = () => null
): Promise<Published> {
  const quality = step.pick < 0.5 ? 'good' : 'crash'
  world.nextRelease = { change, note }
  await world.team.release({ tag: 'release', quality, via: 'laptop', startMs: SECOND })
  return world.checker.releases.at(-1)!
}

function plan(change: (policy: Policy) => Partial<Policy>): (body: Release) => Partial<Release> {
  return ({ policy }) => ({ policy: { ...policy, ...change(policy) } })
}

function approve({ world }: Occasion, release: Published, approval: string): void {
  release.awaits.delete(approval)
  world.signers.endWait(release, world.network.nowMs)
}

/** Refuses the releases before the one in service, and returns the floor that says so. */
export function floorAtService({ world }: Occasion): [Release['floor'], () => void] {
  const { checker, network, signers } = world
  const floor = checker.inService(network.hosts)
  if (floor === undefined) return [{ tag: 'none' }, () => undefined]
  const refuse = (): void => {
    for (const older of checker.releases.filter(({ seq }) => seq < floor.seq)) {
      signers.block(older, 'below-a-floor')
      older.isRestricted = true
    }
  }
  return [{ tag: 'release', id: fromZ32(floor.name) }, refuse]
}

export const releaseEvents: Readonly<Record<string, SignerEvent>> = {
  'release --now': {
    play: async ({ world, step }) => await world.team.hotfix(step.pick < 0.6 ? 'good' : 'crash')
  },
  'release --fixes': {
    async play(occasion) {
      const id = fromZ32(occasion.newest.name)
      await publish(occasion, ({ policy }) =>
        policy.plan.small ? { supersedes: id } : { fixes: id, policy: withFixes(policy) }
      )
    }
  },
  'release --floor': {
    async play(occasion) {
      const [floor, refuse] = floorAtService(occasion)
      await publish(occasion, () => ({ floor }), refuse)
    }
  },
  'release --plan': {
    async play(occasion) {
      const preset = occasion.oneOf(['small', 'urgent', 'fast'] as const)
      const change = ({ policy: { plan: old } }: Release) => {
        const policy = compilePlan(preset, { nodes: old.nodes })
        const { isOpen } = occasion.world.checker
        return { policy: isOpen ? { ...policy, ext: withLastingBlock(policy.ext) } : policy }
      }
      await publish(occasion, change, (release) => {
        if (preset === 'fast') release.provenMs = 2 * SECOND
      })
    }
  },
  'plan with a spread': {
    async play(occasion) {
      await publish(
        occasion,
        plan(({ ext }) => ({ ext: withFollowerSpread(ext, 40 * MINUTE) }))
      )
    }
  },
  'plan with a window': {
    async play(occasion) {
      const { nowMs } = occasion.world.network
      const window = { ...windowIn(nowMs, 10), minutes: 23 * 60 }
      const { startMinute, minutes } = window
      const windows = [{ days: 0x7f, startMinute, lengthMs: minutes * MINUTE, tz: 'UTC' }]
      await publish(
        occasion,
        plan(({ time }) => ({ time: { ...time, windows } })),
        (release) => {
          release.terms = { window }
          release.withheldMs = nowMs + 12 * MINUTE
        }
      )
    }
  },
  'plan that asks': {
    async play(occasion) {
      const terms = occasion.oneOf([{ consent: 'ask' }, { level: 'stage' }] as const)
      await publish(
        occasion,
        plan(({ mode }) => ({ mode: { ...mode, ...terms } })),
        (release) => {
          release.terms = { asks: true }
          release.isRestricted = true
        }
      )
    }
  },
  'plan for some nodes': {
    async play(occasion) {
      // Only a staged plan can have a selector, or restart its baseline nodes.
      const selects = occasion.oneOf([true, false])
      // The plan is sized for the nodes that it selects, so nearly all must have the label.
      for (const server of selects ? occasion.world.checker.online.slice(1) : [])
        await new Operator(occasion.world, server).label('a')
      const change = plan(({ plan: { small }, targeting, mode }) => {
        if (small) return {}
        if (selects) return { targeting: { ...targeting, selector: 'site = a' } }
        return { mode: { ...mode, control: 'sham-restart' } }
      })
      await publish(occasion, change, (release) => {
        if (!release.isStaged || !selects) return
        release.terms = { site: 'a' }
        release.isRestricted = true
      })
    }
  },
  'plan with a vote': {
    async play(occasion) {
      const { world } = occasion
      // In an open network a vote only delays a release.
      if (world.checker.isOpen) return undefined
      const ballot = { turnoutPpm: 0, weight: Math.max(1, world.checker.members.length) }
      const votes = { votesNeedPpm: 500_000, votesAgainstPpm: 200_000, votesWithinMs: 20 * MINUTE }
      const change = plan(({ approvals, ext }) => ({
        approvals: { ...approvals, ...votes },
        ext: withApprovalExtensions(ext, { ballot, endorser: null })
      }))
      const release = await publish(occasion, change, (one) => {
        one.awaits.add('votes')
        one.isRestricted = true
      })
      return async () => {
        for (const server of world.checker.online)
          await new Operator(world, server).vote(release, 'yes')
      }
    }
  },
  'plan with an attestation': {
    async play(occasion) {
      const change = plan(({ approvals }) => ({ approvals: { ...approvals, attest: 1 } }))
      const release = await publish(occasion, change, (one) => one.awaits.add('an attestation'))
      return async () => {
        await occasion.world.attest(release)
        approve(occasion, release, 'an attestation')
      }
    }
  },
  endorse: {
    async play(occasion) {
      const { signers, network } = occasion.world
      const endorser = { key: keyOf(keys.endorser), name: 'auditor' }
      const change = plan(({ ext }) => ({
        ext: withApprovalExtensions(ext, { ballot: null, endorser })
      }))
      const release = await publish(occasion, change, (one) => one.awaits.add('an endorsement'))
      const endorse = (given: boolean) => {
        const body = { tag: 'endorse', endorse: { release: fromZ32(release.name), given } } as const
        const seq = Math.floor(network.nowMs / SECOND)
        return signers.signEvidence(keys.endorser, release, { seq, body })
      }
      await occasion.world.pass(MINUTE)
      await endorse(true)
      approve(occasion, release, 'an endorsement')
      if (occasion.oneOf([true, false])) return undefined
      await occasion.world.pass(2 * MINUTE)
      await endorse(false)
      const end = signers.block(release, 'unendorsed')
      return async () => {
        await occasion.world.network.run(SECOND)
        await endorse(true)
        end()
      }
    }
  }
}
