import { basename, dirname, join, relative, resolve } from 'node:path'
import { equal } from '../../../core/base/bytes.ts'
import { OtaError, isOtaError } from '../../../core/base/errors.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { writeLine } from '../io.ts'
import { Passphrases, openKey } from '../open-key.ts'
import { keepReaderKey } from '../open-reader.ts'
import { tallyData } from '../output/tally.ts'
import { showReview } from '../review/show-review.ts'
import { shellJoin } from '../../shared/command-hints.ts'
import type { CommandContext } from '../../shared/program.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import {
  draftName,
  encodeDraftRequest,
  readAnswers,
  type Draft
} from '../../../publisher/drafts/request.ts'
import { refuseTakenNumber } from '../../../publisher/drafts/taken-number.ts'
import type { KeyInfo } from '../../../publisher/keys/key-codec.ts'
import { listKeys, type SigningKey } from '../../../publisher/keys/key-store.ts'
import { releaseOf } from '../../../publisher/operations/propose.ts'
import { loadTrusts, signWithKey, type LoadedDraft } from '../../../publisher/operations/sign.ts'
import {
  savePending,
  withEntries,
  type PendingRelease
} from '../../../publisher/release/pending.ts'
import { selectSigningKeys } from '../../../publisher/sign.ts'
import { tally, type Tally } from '../../../publisher/tally.ts'
import type { Member } from '../../../core/records/authority/roles.ts'
import type { Entry } from '../../../core/records/authority/statement.ts'
import { toZ32 } from '../../../core/trust/z32.ts'

/**
 * Shows the review and returns the draft with its quorum, using as few local keys as possible. If
 * others must sign, writes the request and throws `THRESHOLD_NOT_MET` or `DRAW_INCOMPLETE`.
 */
export async function collectSignatures(
  context: CommandContext,
  publisher: PublisherContext,
  pending: PendingRelease,
  { keepsReaderKey, areNodesNewEnough }: { keepsReaderKey: boolean; areNodesNewEnough: boolean }
): Promise<Draft> {
  const loaded = await loadTrusts(publisher, pending.draft)
  if (loaded.trustState !== null) refuseTakenNumber(loaded.trustState, pending.draft)
  const entries = [
    ...pending.draft.statement.entries,
    ...(await answersBesideRequest(context, publisher, pending))
  ]
  const count = (): Tally => tally(pending.draft, entries, loaded)
  const signed = (): Draft => withEntries(pending.draft, count().entries)
  const isNeeded = ({ key }: KeyInfo): boolean =>
    neededSigners(count()).some((member) => equal(member.key, key))
  const keys = (await localKeys(context, loaded)).filter(isNeeded)
  const { sentence } = await showReview(
    context,
    { ...loaded, draft: signed(), areNodesNewEnough },
    []
  )
  if (context.dryRun) return signed()
  if (keys.length > 0 || neededSigners(count()).length === 0) {
    const question = `${keys.length > 0 ? 'sign and publish' : 'publish'} ${sentence}?`
    if (!(await context.confirm(question))) throw new OtaError('USAGE', 'nothing was published')
  }
  const passphrases = new Passphrases(context)
  try {
    for (const info of keys) {
      context.signal.throwIfAborted()
      if (!isNeeded(info)) continue
      const open = async (draws: boolean): Promise<SigningKey> => {
        const key = await openKey(context, publisher, info, { passphrases, draws })
        const trust = loaded.trustState?.trust?.body
        if (keepsReaderKey && trust !== undefined) await keepReaderKey(context, trust, key)
        return key
      }
      entries.push(await signWithKey(loaded, info, open))
      await savePending(publisher, { ...pending, draft: signed() })
    }
  } finally {
    passphrases.wipe()
  }
  if (neededSigners(count()).length === 0) return signed()
  throw await requestSignatures(context, publisher, { ...pending, draft: signed() }, count())
}

/** The members whose signature would bring the draft closer to being complete. */
function neededSigners(count: Tally): readonly Member[] {
  const open = count.quorums.filter(({ have, need }) => have < need)
  return [...count.drawers, ...open.flatMap(({ missing }) => missing)]
}

async function localKeys(
  { flags }: CommandContext,
  { publisher, draft, trust }: LoadedDraft
): Promise<readonly KeyInfo[]> {
  const label = flags.text('key')
  return label === null
    ? await listKeys(publisher)
    : await selectSigningKeys(publisher, draft, { trust, label })
}

/** Reads the files that `sign` names after the request, such as `stable-2.ben.sig`. */
async function answersBesideRequest(
  { out }: CommandContext,
  publisher: PublisherContext,
  { draft, request }: PendingRelease
): Promise<readonly Entry[]> {
  if (request === null) return []
  const entries: Entry[] = []
  for (const name of await publisher.disk.list(dirname(request))) {
    if (!name.startsWith(`${basename(request, '.req')}.`) || !name.endsWith('.sig')) continue
    try {
      entries.push(...(await readAnswers(publisher, [join(dirname(request), name)], draft, [])).own)
    } catch (error) {
      if (!isOtaError(error)) throw error
      out.warn(`ignored: ${error.message}`)
    }
  }
  return entries
}

/** Writes the request, prints the next steps and returns the error to exit with. */
async function requestSignatures(
  context: CommandContext,
  publisher: PublisherContext,
  pending: PendingRelease,
  count: Tally
): Promise<OtaError> {
  const { draft, request } = pending
  const { channel, seq } = releaseOf(draft)
  const path =
    context.flags.text('output') ??
    (request === null ? `${channel}-${seq}.req` : relative('.', request))
  await writeLine(context, publisher, { path, bytes: encodeDraftRequest(draft) })
  await savePending(publisher, { ...pending, request: resolve(path) })
  const missing = [...new Set(neededSigners(count).map(({ label }) => escapeText(label)))]
  const { have, need } = tallyData(draft, count)
  const isShort = have < need
  const who = missing.join(isShort && need - have < missing.length ? ' or ' : ' and ')
  context.out.result('request', { ...tallyData(draft, count), request: path, missing }, [
    `wrote ${path}: send it to ${who}`,
    `  they run:      ota-publish sign ${shellJoin([basename(path)])}`,
    context.out.completeHints(`  you then run:  ota-publish release ${shellJoin([path])} SIG...`)
  ])
  const state = isShort ? `has ${have} of ${need} signatures` : `lacks the draw value of ${who}`
  return new OtaError(
    isShort ? 'THRESHOLD_NOT_MET' : 'DRAW_INCOMPLETE',
    `${draftName(draft)} ${state} and is not published yet`,
    {
      facts: { have, need, request: path, release: toZ32(draft.id) }
    }
  )
}
