/**
 * The `ota-publish era` commands. An era is a change of the app's behaviour that all nodes make at the same
 * time. Signers announce it, and set its date once enough nodes report that their release supports it.
 */
import { OtaError } from '../../../core/base/errors.ts'
import { MINUTE } from '../../../core/base/units.ts'
import {
  draftAnnounce,
  draftCancel,
  draftDate,
  defaultEraTerms
} from '../../../publisher/drafts/era.ts'
import { highestSigned } from '../../../publisher/keys/signing-journal.ts'
import { draftName, type Draft } from '../../../publisher/drafts/request.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { syncUntilStable } from '../../../publisher/network/evidence-sync.ts'
import {
  collectEraReports,
  eraReadiness,
  type EraReports
} from '../../../core/rollout/eras/fleet-support.ts'
import { eraPlans, type EraDate } from '../../../core/rollout/eras/plans.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { escapeText, formatTable } from '../../../core/base/format-text.ts'
import { formatAge } from '../../../core/base/quantities.ts'
import { parseDateTime } from '../../../host/system/date-time.ts'
import { createPublisherContext } from '../io.ts'
import { eraData, eraRow } from '../review/era.ts'
import type { Pool } from '../../../core/evidence/pool.ts'
import { publishDecision } from '../publish-draft.ts'
import { openHome } from '../home.ts'
import type { SyncRequest } from '../sync-request.ts'
import { syncBeforeDecision } from '../publish-intent.ts'
import { withSyncedView, type SyncedView } from '../synced-view.ts'
import { continueDraft } from '../cosigning/continue-draft.ts'
import { askFollowers, printSupport } from '../era-followers.ts'
import type { FollowerSupport } from '../../../publisher/fleet/follower-eras.ts'

/** Longer than for `watch`, since the date affects the whole fleet. */
const CENSUS_TIMEOUT_MS = MINUTE

const downloading = { mayDownload: true }

/**
 * `era announce`: drafts an announcement, after which nodes report whether they support the era.
 */
export async function eraAnnounce(context: CommandContext): Promise<CommandResult> {
  const { flags } = context
  const terms = {
    noticeMs: flags.duration('notice') ?? defaultEraTerms.noticeMs,
    thresholdPpm: flags.share('share') ?? defaultEraTerms.thresholdPpm,
    censuses: flags.count('censuses', 1, 4) ?? defaultEraTerms.censuses
  }
  return await writeEraDraft(context, (trustState, name, drafting) =>
    draftAnnounce(trustState, name, { terms, ...drafting })
  )
}

/** `era date`: drafts the start date. Fails while too few nodes support the era. */
export async function eraDate(context: CommandContext): Promise<CommandResult> {
  const { flags } = context
  const forced = flags.has('force')
  const onShort = flags.choice('if-short', ['postpone', 'fail']) ?? 'force'
  if (forced && onShort !== 'force') {
    throw new OtaError('USAGE', '--force and --if-short are mutually exclusive')
  }
  const publisher = createPublisherContext(context)
  const date = readEraDate(context, publisher.clock.wallMs())
  let followers: FollowerSupport | null = null
  const drafter: Drafter = async (trustState, name, drafting, view) => {
    const plan = eraPlans(trustState).find((candidate) => candidate.name === name)
    const reports = await collectCensuses(context, view)
    const readiness = eraReadiness(plan ?? { bit: 0, ...defaultEraTerms }, reports)
    if (plan !== undefined) followers = (await askFollowers(context, view, downloading))(plan)
    printSupport(context, followers)
    return draftDate(trustState, name, { date, onShort, forced, readiness, ...drafting })
  }
  // Only peers can tell how many nodes support the era, so `--alone` only skips the delivery.
  const reach = { isOnline: true, ignoresAlone: true }
  return await writeEraDraft(context, drafter, reach, () => followers)
}

/** `era cancel`: drafts the cancellation of an era that has not begun. */
export async function eraCancel(context: CommandContext): Promise<CommandResult> {
  const late = context.flags.has('force')
  return await writeEraDraft(context, (trustState, name, drafting) =>
    draftCancel(trustState, name, { late, ...drafting })
  )
}

/** `era show`: lists each era with its start date and fleet support. */
export async function eraShow(context: CommandContext): Promise<CommandResult> {
  const { out } = context
  const home = await openHome(context)
  const readPlans = () => eraPlans(home.authority.trustState)
  const request = { subject: 'eras', isOnline: readPlans().length > 0 } as const
  const fleet = await withSyncedView(context, home, request, async (view) => {
    if (readPlans().length === 0) return null
    const reports = await collectCensuses(context, view)
    return { reports, supportOf: await askFollowers(context, view, downloading) }
  })
  if (fleet === null) {
    out.note('no era is announced')
    return { data: { eras: 0 } }
  }
  const { reports, supportOf } = fleet
  const plans = readPlans()
  const nowMs = home.publisher.clock.wallMs()
  const rows = plans.map((plan) => {
    const readiness = eraReadiness(plan, reports)
    const followers = supportOf(plan)
    out.result('era', { ...eraData(plan, readiness, nowMs), ...(followers && { followers }) }, null)
    return eraRow(plan, readiness, nowMs)
  })
  if (!out.options.json) for (const line of formatTable(rows)) out.result('era', {}, line)
  const followerLines = plans.flatMap((plan) =>
    plan.status === 'cancelled' || out.options.json ? [] : (supportOf(plan)?.text ?? [])
  )
  for (const line of followerLines) out.result('era', {}, escapeText(line))
  if (reports.now.length > 0)
    out.note(`support as of ${formatAge(nowMs - (reports.asOfMs ?? nowMs))}`)
  return { data: { eras: plans.length } }
}

type Drafter = (
  trustState: TrustState,
  name: string,
  drafting: { readonly nowMs: number; readonly signed: number },
  view: SyncedView
) => Draft | Promise<Draft>

async function writeEraDraft(
  context: CommandContext,
  drafter: Drafter,
  reach: Pick<SyncRequest, 'isOnline' | 'ignoresAlone'> = {},
  countedFollowers: () => FollowerSupport | null = () => null
): Promise<CommandResult> {
  const [name = ''] = context.args
  const home = await openHome(context)
  const { publisher, authority } = home
  const request = { ...syncBeforeDecision(context, 'eras'), ...reach }
  const { fresh, sync } = await withSyncedView(context, home, request, async (view) => {
    const { trustState } = authority
    const signed = await highestSigned(publisher, trustState.network, { tag: 'era', name })
    const drafting = { nowMs: publisher.clock.wallMs(), signed: signed ?? 0 }
    return { fresh: await drafter(trustState, name, drafting, view), sync: view.result }
  })
  // A date such as `8d` gives another time in each run.
  const stable = context.flags.isGiven('at') ? { at: context.flags.text('at') } : {}
  const draft = await continueDraft(context, home, fresh, stable)
  if (draft.body.tag !== 'era') throw new Error('expected an era draft')
  const { action, seq, bit } = draft.body.era
  const followers = countedFollowers()
  const data = { era: name, action, seq, bit, statement: draft.id, ...(followers && { followers }) }
  const change = `${action} ${escapeText(name)}`
  return await publishDecision(context, publisher, {
    draft,
    sync,
    file: `era-${name}-${seq}.req`,
    subject: `${draftName(draft)}, "${change}"`,
    result: { tag: `era-${action}`, data, text: `${draftName(draft)}: ${change}, seq ${seq}` }
  })
}

async function collectCensuses(
  context: CommandContext,
  { result, peer, session: { publisher } }: SyncedView
): Promise<EraReports> {
  const timeoutMs = context.timeoutMs ?? CENSUS_TIMEOUT_MS
  const nowMs = (): number => publisher.clock.wallMs()
  const counted = (pool: Pool): number => pool.eraCensus(nowMs()).now.length
  if (result === 'synced')
    await syncUntilStable({ ...context, timeoutMs }, publisher, peer, counted)
  return collectEraReports(peer.pool, nowMs())
}

function readEraDate({ flags }: CommandContext, nowMs: number): EraDate {
  const at = flags.text('at')
  const counter = flags.text('at-counter')
  if ((at === null) === (counter === null)) {
    throw new OtaError('USAGE', 'specify exactly one of --at TIME and --at-counter NAME:N')
  }
  if (at !== null) {
    const atMs = parseDateTime(at, '--at', nowMs)
    // Round up to a whole minute.
    return { source: 'time', atMs: Math.ceil(atMs / MINUTE) * MINUTE }
  }
  const pattern = /^([A-Za-z0-9][A-Za-z0-9._-]{0,31}):(\d{1,16})$/
  const [, name = '', digits = ''] = pattern.exec(counter ?? '') ?? []
  const value = Number(digits)
  if (name === '' || name === 'time' || !Number.isSafeInteger(value) || value < 1) {
    throw new OtaError('USAGE', `--at-counter must be NAME:N, got "${escapeText(counter ?? '')}"`, {
      hint: 'use a counter the app reports with OTA_COUNTER: --at-counter height:120000'
    })
  }
  return { source: 'counter', counter: name, at: value }
}
