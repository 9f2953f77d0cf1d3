/**
 * The table of modes: the only place that asks what kind of plan or network a rollout has. Other
 * code reads the rule that it needs. `mode-rules.ts` says what each rule decides.
 */
import { cached } from '../base/once.ts'
import { HOUR, MINUTE } from '../base/units.ts'
import {
  hasLastingHold,
  isCheckedRollback,
  isHotfix,
  isImmediate,
  isIntermittent,
  isPaced,
  runsReleaseCommand
} from '../records/authority/pace-extension.ts'
import { isFastPlan, type Policy } from '../records/authority/policy.ts'
import type { Trust } from '../records/authority/trust.ts'
import type { JointRules, NetworkRules, PlanRules, Rules } from './mode-rules.ts'
import { reportSeq } from './reports/checkpoints.ts'

/** A staged plan without extensions, among enrolled members. The rows below differ from it. */
const staged: PlanRules & JointRules = {
  progress: 'by-stage',
  hasStages: true,
  hasFixStages: true,
  awaitsEveryMember: false,
  skipsBakes: false,
  measuredPassEndsBake: false,
  checksReportCount: true,
  holdsForMoreEvidence: true,
  skipsOptionalShadow: false,
  endsEarlierRollouts: false,
  endsBakeEarly: false,

  turnBy: 'stage',
  admitsEveryNode: false,
  needsFirstSuccess: true,
  upgradesByHalves: false,
  growsWithSuccesses: false,
  hasBriefTurns: false,
  spreadsFollowers: true,
  anyPeerConfirmsTurn: false,
  presenceConfirmsTurn: false,
  shadowsEarly: false,
  heldNodesGoLast: false,
  delaysHeavyNodes: true,
  claimsPlace: false,
  hasQuietPeriod: true,
  followsFirstNode: false,

  hasBaseline: true,
  enrolsBaseline: true,
  earlySuccessBy: 'nothing',
  provesFirstNode: false,
  earlyResultSeq: 0,
  firstReportSeq: reportSeq.first,
  successCloses: false,
  awaitsAnalysis: true,
  hasEarlyResults: false,
  watchesAfterPass: false,
  comparesAcrossRuns: false,
  storesReports: false,
  waivesCertificateAge: false,

  alwaysRetries: false,
  retriesSoon: false,
  retriesAfterOthersFailed: false,
  toleratesFailures: false,
  discountsRareFailures: true,
  haltsOnFailureRate: false,
  haltsOnSecondFailure: true,
  haltsAfterCompletion: false,
  holdsOnDoubts: true,
  holdDelaysFirstInstall: false,
  holdsForSigners: false,
  doubtsOutlastAge: false,
  rollsBackAtAnyShare: false,

  oneVerdictHalts: false,
  oneVerdictHaltsLate: false,
  haltReplacesCompletion: false,
  needsSeveralVoters: true,

  skipsPreInstallChecks: false,
  waitsForVariables: true,
  endsPreviousTrial: false,
  shortensTimers: false,
  unreportedSpreadMs: HOUR,

  suitsRareRuns: false,
  sizedByOnlineNodes: true,
  rollbackPreset: 'urgent'
}

type Mode =
  | 'small'
  | 'intermittent'
  | 'paced'
  | 'immediate'
  | 'hotfix'
  | 'checked-rollback'
  | 'fast'
  | 'release-command'
  | 'lasting-hold'

interface Row {
  /** The row applies to a rollout that has all of these modes, and none of `unless`. */
  readonly when: readonly Mode[]
  readonly unless?: readonly Mode[]
  readonly rules: Partial<PlanRules & JointRules>
}

/** A rollout can have several modes. A later row overrides an earlier one. */
const rows: readonly Row[] = [
  {
    // Too few nodes for statistics, so they queue, and each one's result matters.
    when: ['small'],
    rules: {
      progress: 'by-node',
      hasStages: false,
      hasFixStages: false,
      awaitsEveryMember: true,
      checksReportCount: false,
      turnBy: 'queue',
      delaysHeavyNodes: false,
      hasQuietPeriod: false,
      hasBaseline: false,
      enrolsBaseline: false,
      earlySuccessBy: 'first-node',
      firstReportSeq: reportSeq.success,
      waivesCertificateAge: true,
      alwaysRetries: true,
      discountsRareFailures: false,
      rollsBackAtAnyShare: true,
      oneVerdictHalts: true,
      needsSeveralVoters: false
    }
  },
  {
    // Programs that are rarely online, and never together.
    when: ['intermittent'],
    rules: {
      progress: 'by-reports',
      checksReportCount: false,
      holdsForMoreEvidence: false,
      turnBy: 'place',
      claimsPlace: true,
      enrolsBaseline: false,
      earlySuccessBy: 'updater',
      earlyResultSeq: reportSeq.first,
      comparesAcrossRuns: true,
      storesReports: true,
      holdDelaysFirstInstall: true,
      doubtsOutlastAge: true,
      rollsBackAtAnyShare: true,
      suitsRareRuns: true,
      sizedByOnlineNodes: false,
      rollbackPreset: 'intermittent'
    }
  },
  {
    // It widens as soon as enough clean traffic is measured, and stays ready to halt for longer.
    when: ['paced'],
    rules: {
      measuredPassEndsBake: true,
      endsBakeEarly: true,
      growsWithSuccesses: true,
      heldNodesGoLast: true,
      followsFirstNode: true,
      earlyResultSeq: reportSeq.first,
      hasEarlyResults: true,
      watchesAfterPass: true,
      toleratesFailures: true,
      haltsOnSecondFailure: false,
      haltsAfterCompletion: true,
      rollsBackAtAnyShare: true,
      haltReplacesCompletion: true,
      endsPreviousTrial: true
    }
  },
  {
    // Several nodes upgrade at once, which it makes up for by halting sooner.
    when: ['paced', 'small'],
    rules: {
      presenceConfirmsTurn: true,
      shadowsEarly: true,
      earlyResultSeq: reportSeq.closing,
      successCloses: true,
      retriesAfterOthersFailed: true,
      oneVerdictHaltsLate: true
    }
  },
  {
    // A rollback to files that were recently in service, a hotfix, or `widen --all`.
    when: ['immediate'],
    rules: {
      skipsBakes: true,
      checksReportCount: false,
      skipsOptionalShadow: true,
      admitsEveryNode: true,
      needsFirstSuccess: false,
      upgradesByHalves: true,
      hasBriefTurns: true,
      spreadsFollowers: false,
      anyPeerConfirmsTurn: true,
      shadowsEarly: false,
      heldNodesGoLast: true,
      earlySuccessBy: 'handover',
      earlyResultSeq: reportSeq.closing,
      awaitsAnalysis: false,
      haltsOnFailureRate: true,
      haltsAfterCompletion: true,
      holdsOnDoubts: false,
      skipsPreInstallChecks: true,
      waitsForVariables: false,
      endsPreviousTrial: true
    }
  },
  { when: ['immediate'], unless: ['small', 'intermittent'], rules: { turnBy: 'half' } },
  {
    // `release --now`: immediate, but its files have run nowhere yet.
    when: ['hotfix'],
    rules: {
      endsEarlierRollouts: true,
      needsFirstSuccess: true,
      provesFirstNode: true,
      alwaysRetries: true,
      retriesSoon: true
    }
  },
  // The old files may no longer suit the database.
  { when: ['checked-rollback'], rules: { needsFirstSuccess: true } },
  // Two release commands must not overlap.
  { when: ['release-command'], rules: { needsFirstSuccess: true } },
  { when: ['lasting-hold'], rules: { holdsForSigners: true, doubtsOutlastAge: true } },
  {
    // For trying Upswell out: it catches only failures that show within seconds.
    when: ['fast'],
    rules: {
      endsPreviousTrial: true,
      shortensTimers: true,
      unreportedSpreadMs: 10 * MINUTE,
      suitsRareRuns: true,
      rollbackPreset: 'fast'
    }
  }
]

const enrolled: NetworkRules = {
  knowsMembers: true,
  trustsSuccesses: true,
  trustsMeasurements: true,
  reportsCanHalt: true,
  reportsCanStall: true,
  reportsEndOlderRollouts: true,
  holdsExpire: false,
  hasVerdicts: true,
  votesAreBinding: true,
  waitsWhenFull: true
}

/**
 * The last row. Anyone can create keys in an open network, so its reports only delay a rollout.
 * They neither end it nor speed it up.
 */
const open: NetworkRules & JointRules = {
  knowsMembers: false,
  trustsSuccesses: false,
  trustsMeasurements: false,
  reportsCanHalt: false,
  reportsCanStall: false,
  reportsEndOlderRollouts: false,
  holdsExpire: true,
  hasVerdicts: false,
  votesAreBinding: false,
  waitsWhenFull: false,
  endsBakeEarly: false,
  followsFirstNode: false,
  haltsOnSecondFailure: true,
  haltsAfterCompletion: false
}

function modesOf(policy: Policy, isWidenedToAll: boolean): Readonly<Record<Mode, boolean>> {
  return {
    small: policy.plan.small,
    intermittent: isIntermittent(policy),
    paced: isPaced(policy),
    immediate: isImmediate(policy) || isWidenedToAll,
    hotfix: isHotfix(policy),
    'checked-rollback': isCheckedRollback(policy) && !isWidenedToAll,
    fast: isFastPlan(policy),
    'release-command': runsReleaseCommand(policy),
    'lasting-hold': hasLastingHold(policy)
  }
}

const resolved = { asSigned: new WeakMap<Policy, Rules>(), widened: new WeakMap<Policy, Rules>() }
const inOpenNetwork = new WeakMap<PlanRules, Rules>()

/** The rules of a plan. A `Rollout` carries them, with the effect of `widen --all`. */
export function planRules(policy: Policy, { isWidenedToAll = false } = {}): PlanRules {
  return cached(isWidenedToAll ? resolved.widened : resolved.asSigned, policy, () => {
    const modes = modesOf(policy, isWidenedToAll)
    const has = (mode: Mode): boolean => modes[mode]
    return rows
      .filter(({ when, unless = [] }) => when.every(has) && !unless.some(has))
      .reduce<Rules>((all, row) => ({ ...all, ...row.rules }), { ...staged, ...enrolled })
  })
}

interface Network {
  readonly isOpen: boolean
}

export function networkRules(pool: Network): NetworkRules {
  return pool.isOpen ? open : enrolled
}

/** The rules of the network that a trust describes. Without a trust, those among members. */
export function trustRules(trust: Pick<Trust, 'membership'> | undefined): NetworkRules {
  return networkRules({ isOpen: trust?.membership === 'open' })
}

interface Context {
  readonly input: { readonly pool: Network }
  readonly facts: { readonly rollout: { readonly rules: PlanRules } }
}

/** All rules of a rollout in its network. */
export function rulesOf({ input, facts }: Context): Rules {
  // `planRules` resolves all rules for enrolled members. Its type hides those that may differ here.
  const rules = facts.rollout.rules as Rules
  return input.pool.isOpen ? cached(inOpenNetwork, rules, () => ({ ...rules, ...open })) : rules
}
