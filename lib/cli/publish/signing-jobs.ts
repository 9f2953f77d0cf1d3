/** Chooses the local keys for a request, and signs with them. */
import { equal } from '../../core/base/bytes.ts'
import type { Answer } from '../../core/records/signer-exchange.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { progressOf, type OpenRequest } from '../../publisher/cosigning/open-request.ts'
import { draftFromStatement } from '../../publisher/drafts/request.ts'
import { isNamedDrawSigner, signDraft } from '../../publisher/drafts/sign.ts'
import type { QuorumProgress } from '../../publisher/drafts/tally.ts'
import type { KeyInfo } from '../../publisher/keys/key-codec.ts'
import type { SigningKey } from '../../publisher/keys/key-store.ts'
import { loadTrusts, type LoadedDraft } from '../../publisher/operations/sign.ts'
import type { CommandContext } from '../shared/program.ts'
import { repeatRevocations } from './keep-revocations.ts'
import { Passphrases, openKey } from './open-key.ts'
import { attempt, isOtaError } from '../../core/base/errors.ts'

/** The local keys that sign a draft, or a release that must keep its quorum under a new trust. */
export interface SigningJob {
  readonly release: KnownRelease | null
  readonly keys: readonly KeyInfo[]
  /** False if others must sign too. */
  readonly isEnough: boolean
}

export function planSigning(
  trustState: TrustState,
  request: OpenRequest,
  local: readonly KeyInfo[]
): readonly SigningJob[] {
  const { count, renewals } = progressOf(trustState, request)
  const draws = { have: 0, need: count.drawSigners.length, missing: count.drawSigners }
  return [
    { release: null, ...chooseKeys(local, [draws, ...count.quorums]) },
    ...renewals.map((renewal) => ({ release: renewal.release, ...chooseKeys(local, [renewal]) }))
  ]
}

/** Uses no more keys than each quorum needs. */
function chooseKeys(
  local: readonly KeyInfo[],
  quorums: readonly Pick<QuorumProgress, 'have' | 'need' | 'missing'>[]
): Omit<SigningJob, 'release'> {
  const keys = new Set<KeyInfo>()
  const short = quorums.filter(({ have, need, missing }) => {
    const eligible = local.filter(({ key }) => missing.some((member) => equal(member.key, key)))
    const chosenFirst = eligible.toSorted((a, b) => Number(keys.has(b)) - Number(keys.has(a)))
    for (const key of chosenFirst.slice(0, Math.max(0, need - have))) keys.add(key)
    return have + eligible.length < need
  })
  return { keys: [...keys], isEnough: short.length === 0 }
}

/** Opens each key once, in the order of their labels, and adds it to `opened`. */
export async function signJobs(
  context: CommandContext,
  loaded: LoadedDraft,
  jobs: readonly SigningJob[],
  opened: SigningKey[]
): Promise<readonly Answer[]> {
  const { publisher, draft, trustState } = loaded
  const answers: Answer[] = []
  const infos = [...new Set(jobs.flatMap(({ keys }) => keys))]
  const passphrases = new Passphrases(context)
  try {
    for (const info of infos.toSorted((a, b) => (a.label < b.label ? -1 : 1))) {
      const draws = isNamedDrawSigner(draft, info.key)
      const key = await openKey(context, publisher, info, { passphrases, draws })
      opened.push(key)
      for (const { release, isEnough } of jobs.filter(({ keys }) => keys.includes(info))) {
        const signed = release === null ? draft : draftFromStatement(release.statement)
        const { named } = await loadTrusts(publisher, signed, trustState)
        const entry = await attempt(
          () => signDraft(publisher, signed, { key, trust: named }),
          'EQUIVOCATION'
        )
        if (!isOtaError(entry)) answers.push({ statement: signed.id, entry })
        else if (release === null || isEnough) throw entry
        // The key once signed a competing release, which must not keep it from signing the trust.
        else context.out.warn(`${entry.message}, so another key must sign that release`)
      }
    }
    await repeatRevocations(context, loaded, { opened, passphrases })
  } finally {
    passphrases.wipe()
  }
  return answers
}
