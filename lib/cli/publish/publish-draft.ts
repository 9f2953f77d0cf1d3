/**
 * Signs and publishes a draft (a statement that still needs signatures) if the local keys suffice. Otherwise
 * it passes the draft on to the other signers, or says how to.
 */
import { resolve } from 'node:path'
import { OtaError, isOtaError } from '../../core/base/errors.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import type { PublisherContext } from '../../publisher/context.ts'
import { draftName, type Draft } from '../../publisher/drafts/request.ts'
import { wipeKey, type SigningKey } from '../../publisher/keys/key-store.ts'
import { refuseNews } from '../../publisher/drafts/outdated-draft.ts'
import { isShared, type SyncNeed, type SyncResult } from '../../publisher/network/sync-need.ts'
import {
  isUrgent,
  syncNeedOf,
  warnOfTrustChange,
  type Commit
} from '../../publisher/operations/commit.ts'
import { loadTrusts, type LoadedDraft } from '../../publisher/operations/sign.ts'
import { signDraft, candidateKeys } from '../../publisher/drafts/sign.ts'
import type { Entry } from '../../core/records/authority/statement.ts'
import type { CommandContext, CommandResult } from '../shared/program.ts'
import { rekeyWith } from './commands/rekey.ts'
import { commitDraft } from './commit-draft.ts'
import { openHome, syncOpenHome } from './home.ts'
import { wroteMessage, writeRequest } from './io.ts'
import { hasTerminal, isAskedToPublish } from './publish-intent.ts'
import { askHint, readSeedCount } from './signing-helpers.ts'
import type { InterimBrake } from './interim-brake.ts'
import { passphraseExample, shellQuote } from '../../core/base/shell.ts'
import type { OutputValue } from '../shared/output.ts'
import { trustWarnings } from '../../publisher/drafts/initial-trust.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { describeAwaited, describeCount } from '../../publisher/cosigning/describe-request.ts'
import {
  carryoverOf,
  progressOf,
  withAnswers,
  type OpenRequest
} from '../../publisher/cosigning/open-request.ts'
import {
  storedOrNew,
  storeRequest,
  type StoredRequest
} from '../../publisher/cosigning/stored-requests.ts'
import { currentTrust } from '../../publisher/drafts/control.ts'
import { requireAuthority } from '../../publisher/trust-store.ts'
import { askForStored } from './cosigning/ask-stored.ts'
import type { RepeatableDraft } from './cosigning/continue-draft.ts'
import { authorDelegate } from './cosigning/delegates.ts'
import { planSigning, signJobs, type SigningJob } from './signing-jobs.ts'
import { neededSigners, tally } from '../../publisher/drafts/tally.ts'
import { isPrivate } from '../../core/records/authority/privacy.ts'

export interface Decision {
  readonly draft: RepeatableDraft
  /** The name of the request file, unless `-o` gives another. */
  readonly file: string
  /** Completes "sign and publish". */
  readonly subject: string
  /** The result of the sync that came before the draft. */
  readonly sync: SyncResult
  /** As `--alone` does. */
  readonly staysOffline?: boolean
  /** Runs once the draft is published. `sign` uses the keys that signed it, which are still open. */
  readonly afterPublish?: (sign: (draft: Draft) => Promise<readonly Entry[]>) => Promise<void>
  /** An equal decision is published already, so other signers need not be asked. */
  readonly isInForce?: boolean
  /** Set for a stop. It is called only if others must sign too. */
  readonly planBrake?: () => Promise<InterimBrake | null>
  /** Describes the draft. */
  readonly result: {
    readonly tag: string
    readonly data: Readonly<Record<string, OutputValue>>
    readonly text: string | readonly string[]
  }
}

type DecisionData = Decision['result']['data'] & { readonly published: boolean }

/** What this home can do about a draft. */
interface Plan {
  readonly loaded: LoadedDraft
  readonly trustState: TrustState
  readonly stored: StoredRequest
  readonly jobs: readonly SigningJob[]
  /** Whether others must sign too. */
  readonly isShort: boolean
}

/** An unattended script may have a terminal too, so the first prompt waits only this long. */
const passphraseWaitMs = 20 * SECOND
const confirmationWaitMs = MINUTE

/**
 * Describes a draft, and signs it if a flag asks for that, or if a person at a terminal has a key
 * and did not ask for a request file. A draft that stays unpublished is written as a request. The
 * result is then `THRESHOLD_NOT_MET`, unless only `-o` was asked for.
 */
export async function publishDecision(
  context: CommandContext,
  publisher: PublisherContext,
  decision: Decision
): Promise<CommandResult & { readonly data: DecisionData }> {
  const { flags, out } = context
  const { draft, result, staysOffline = false } = decision
  const wait = staysOffline ? 'alone' : readSeedCount(context, 1)
  const plan = await planDecision(context, publisher, draft)
  const isAsked = isAskedToPublish(context)
  const isForFile = flags.has('output') && !flags.isGiven('ask')
  if (decision.isInForce === true && !flags.has('output') && (plan.isShort || !isAsked)) {
    const data = { ...result.data, request: null, published: false }
    out.result(result.tag, data, `${decision.subject} is already in force`)
    return { data }
  }
  const brake = plan.isShort && !isForFile ? ((await decision.planBrake?.()) ?? null) : null
  const mayPrompt =
    (needsOnlyPassphrases(plan) || brake?.key.isExternal === false) &&
    hasTerminal(context) &&
    (await context.terminal.isInBackground?.()) !== true
  const asks =
    plan.isShort && (flags.isGiven('ask') || (mayPrompt && asksUnbidden(context, decision, plan)))
  const needsFile = flags.has('output') || (plan.isShort && !asks) || !(isAsked || mayPrompt)
  const path = flags.text('output') ?? decision.file
  if (needsFile) await writeRequest(context, publisher, path, draft)
  const data = { ...result.data, request: needsFile ? path : null }
  out.result(result.tag, data, result.text)
  warnOfTrust(context, plan.loaded)
  if (needsFile) out.note(wroteMessage(context, path))
  if (context.dryRun) return { data: { ...data, published: false } }
  const stored = needsFile && path !== '-' ? { ...plan.stored, file: resolve(path) } : plan.stored
  const signing = { ...decision, ...plan, stored, path, wait, asks, brake }
  let rest: OpenRequest | null = stored.request
  if (isAsked) rest = await signAndPublish(context, signing)
  else if (mayPrompt) rest = await publishIfAnswered(context, signing)
  if (rest === null) return { data: { ...data, published: true } }
  if (!needsFile) {
    await writeRequest(context, publisher, path, draft)
    out.note(wroteMessage(context, path))
  }
  const unpublished = { ...data, request: path, published: false }
  const isUnsigned = !isAsked && !isForFile && needsOnlyPassphrases(plan)
  const steps = nextSteps(signing, rest)
  const forOthers = plan.isShort ? ['sign'] : []
  if (isForFile && !isAsked) {
    out.warn(`nothing is published yet; ${steps}`, forOthers)
    return { data: unpublished }
  }
  if (brake?.isPending === true) out.warn('nothing has stopped the rollout yet')
  const count = describeCount(progressOf(plan.trustState, rest))
  const repeat = `to sign without a terminal, add --yes ${passphraseExample}; or `
  return {
    data: unpublished,
    code: 'THRESHOLD_NOT_MET',
    message: `${draftName(draft)} is not published yet: it has ${count}`,
    hint: isUnsigned && rest === stored.request ? repeat + steps : steps,
    forOthers
  }
}

/** A stop is urgent, so a signer who types it goes on to ask the others. A script gets its file. */
function asksUnbidden({ flags }: CommandContext, { planBrake }: Decision, { jobs }: Plan): boolean {
  const isSigner = jobs.some(({ keys }) => keys.length > 0)
  const isScripted = flags.isGiven('passphrase-fd') || flags.isGiven('alone')
  return planBrake !== undefined && isSigner && !isScripted
}

/** Whether the keys of this home are enough for a draft, and need only their passphrases. */
export async function canSignAlone(
  context: CommandContext,
  publisher: PublisherContext,
  draft: Draft
): Promise<boolean> {
  const plan = await planDecision(context, publisher, draft)
  return !plan.isShort && needsOnlyPassphrases(plan)
}

async function planDecision(
  { flags }: CommandContext,
  publisher: PublisherContext,
  draft: RepeatableDraft
): Promise<Plan> {
  const { trustState } = await requireAuthority(publisher)
  const loaded = await loadTrusts(publisher, draft, trustState)
  const stored = await storedOrNew(publisher, draft, draft.origin?.intent)
  const local = await candidateKeys(loaded, flags.text('key'))
  const jobs = planSigning(trustState, stored.request, local)
  return { loaded, trustState, stored, jobs, isShort: jobs.some(({ isEnough }) => !isEnough) }
}

/** False too if this home can add nothing. */
function needsOnlyPassphrases({ jobs, isShort }: Plan): boolean {
  const keys = jobs.flatMap((job) => job.keys)
  return (keys.length > 0 || !isShort) && !keys.some((key) => key.isExternal)
}

/** A weakness that the current trust has too is repeated only with `--long` or `--json`. */
function warnOfTrust(context: CommandContext, { draft: { body }, trustState }: LoadedDraft): void {
  if (body.tag !== 'trust') return
  const { long, json } = context.out.options
  const current = long || json ? undefined : trustState?.trust?.body
  const known = current === undefined ? [] : trustWarnings(current)
  for (const text of trustWarnings(body.trust)) if (!known.includes(text)) context.out.warn(text)
  if (trustState !== null) warnOfTrustChange(context, trustState, body.trust)
}

/** Leaves the request unsigned if nobody answers the first prompt. */
async function publishIfAnswered(
  context: CommandContext,
  signing: Signing
): Promise<OpenRequest | null> {
  const timed = withTimedFirstPrompt(context)
  try {
    return await signAndPublish(timed.context, signing)
  } catch (error) {
    if (timed.isAnswered() || !isOtaError(error, 'TIMEOUT')) throw error
    return signing.stored.request
  }
}

/** The first prompt throws `TIMEOUT` unless somebody starts to answer it. */
function withTimedFirstPrompt(context: CommandContext): {
  readonly context: CommandContext
  readonly isAnswered: () => boolean
} {
  let isAnswered = false
  const confirm: CommandContext['confirm'] = async (question) => {
    const answer = await context.confirm(question, isAnswered ? undefined : confirmationWaitMs)
    isAnswered ||= !context.yes
    return answer
  }
  const secret: CommandContext['secret'] = async (question, flag) => {
    if (isAnswered) return await context.secret(question, flag)
    const limit = `(start typing within ${passphraseWaitMs / SECOND} s) `
    const answer = await context.secret(question + limit, flag, passphraseWaitMs)
    isAnswered = true
    return answer
  }
  return { context: { ...context, confirm, secret }, isAnswered: () => isAnswered }
}

interface Signing extends Decision, Plan {
  /** The request file. */
  readonly path: string
  readonly wait: 'alone' | number
  /** Whether it waits for the other signers. */
  readonly asks: boolean
  readonly brake: InterimBrake | null
}

/** Returns null once the draft is published, and otherwise the request that others must sign. */
async function signAndPublish(
  context: CommandContext,
  signing: Signing
): Promise<OpenRequest | null> {
  const { draft, loaded, trustState, stored, jobs, isShort, subject, path, wait, asks, brake } =
    signing
  const { publisher } = loaded
  const question = `${isShort && !asks ? 'sign' : 'sign and publish'} ${subject}?`
  if (!(await context.confirm(brake === null ? question : `${brake.action}, then ${question}`)))
    throw new OtaError('USAGE', 'nothing was published')
  await brake?.apply(context)
  const needsPeer = wait !== 'alone' && !isUrgent(draft)
  const checks =
    needsPeer && !isShort
      ? await planSecondSync(context, draft, signing.sync)
      : { isSynced: !needsPeer }
  const trust = currentTrust(trustState)
  const delegate = asks ? await authorDelegate(context, publisher, trust.body, draft) : null
  const keys: SigningKey[] = []
  try {
    const own = await signJobs(context, loaded, jobs, keys)
    let request = withAnswers(trustState, stored.request, own)
    if (delegate !== null) {
      // The wait can take hours, and only the key record of a private network needs a key again.
      if (draft.body.tag !== 'trust' || !isPrivate(draft.body.trust))
        for (const key of keys.splice(0)) wipeKey(key)
      const trustId = draft.origin?.trustId ?? trust.id
      request = await askForStored(context, { ...stored, request }, { delegate, trustId })
    } else if (isShort) {
      if (path === '-') return stored.request
      await writeRequest(context, publisher, path, request.draft)
      await storeRequest(publisher, { ...stored, request })
      return request
    }
    // Releases may have been published during the wait.
    const carryover = carryoverOf(
      asks ? (await requireAuthority(publisher)).trustState : trustState,
      request
    )
    const { entries } = request.draft.statement
    const commit = { draft, entries, requestName: path, wait, carryover, isReviewed: true }
    // Already confirmed, so skip the countdown.
    await commitDraft({ ...context, yes: true }, publisher, { ...commit, ...checks }, async () => {
      if (draft.body.tag === 'trust') await rekeyWith(context, publisher, keys)
    })
    context.out.note(`published ${subject}`)
    await signing.afterPublish?.((next) => signFollowUp(publisher, next, keys))
  } finally {
    for (const key of keys) wipeKey(key)
  }
  return null
}

/** Throws `THRESHOLD_NOT_MET` if the decision itself needed other signers. */
async function signFollowUp(
  publisher: PublisherContext,
  draft: Draft,
  keys: readonly SigningKey[]
): Promise<readonly Entry[]> {
  const loaded = await loadTrusts(publisher, draft)
  const signed: Entry[] = []
  for (const key of keys)
    signed.push(await signDraft(publisher, draft, { key, trust: loaded.named }))
  if (neededSigners(tally(draft, signed, loaded)).length === 0) return signed
  throw new OtaError('THRESHOLD_NOT_MET', 'it would need the other signers again')
}

/**
 * The command cannot succeed without a peer. If none has answered and others may have signed
 * something, it waits for one before it signs, and refuses if that peer has news.
 */
async function planSecondSync(
  context: CommandContext,
  draft: Draft,
  first: SyncResult
): Promise<Pick<Commit, 'need' | 'isSynced'>> {
  const need: SyncNeed = { ...syncNeedOf(draft), refuses: 'if-shared' }
  if (first === 'synced') return { need }
  const home = await openHome(context)
  if (!(await isShared(home))) return { isSynced: first === 'unanswered' }
  const before = home.authority.trustState
  await syncOpenHome(context, home, { ...need, isOnline: true })
  refuseNews(draft, before, home.authority.trustState)
  return { need }
}

function nextSteps({ path, trustState, isShort }: Signing, request: OpenRequest): string {
  const file = path === '-' ? 'REQ' : shellQuote(path)
  const steps = `run: ota-publish sign ${file}; then run: ota-publish commit ${file} SIG...`
  if (!isShort) return steps
  return `have ${describeAwaited(progressOf(trustState, request))} ${steps}; ${askHint}`
}
