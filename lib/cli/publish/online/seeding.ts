import { toHex } from '../../../base/bytes.ts'
import { OtaError } from '../../../base/errors.ts'
import { MINUTE } from '../../../base/units.ts'
import type { Desk } from '../../../publish/desk.ts'
import { nameOf, type Draft } from '../../../publish/papers/request.ts'
import type { Believed } from '../../../trust/belief/believed.ts'
import type { OperationOptions } from '../../../publish/operation.ts'
import { amount } from '../../frame/text.ts'
import { buildPatches, buildSourceCore, buildTree, copiesOf } from './cores.ts'
import { waitUntil, type Station } from './station.ts'

const WAIT_MS = 10 * MINUTE

/** Tree cores and patch cores are whole here before anybody hears of the release. */
export async function buildCores(
  context: OperationOptions,
  desk: Desk,
  { station, believed }: { readonly station: Station; readonly believed: Believed },
  draft: Draft
): Promise<void> {
  if (draft.body.tag !== 'release') return
  const isOut = believed.held.has(toHex(draft.id))
  const { source } = draft.body.release
  if (!(await buildSourceCore(desk, station, source)) && !isOut) {
    throw new OtaError('INCOMPLETE', 'the source is not on this machine', {
      hint: 'commit where it was packed: a bundle made again has other bytes'
    })
  }
  for (const artifact of draft.body.release.artifacts) {
    const { platform } = artifact
    context.out.progress('building cores', platform)
    await buildTree(desk, station, artifact)
    if ((await buildPatches(desk, station, artifact)) || isOut) continue
    throw new OtaError('INCOMPLETE', `the patches for ${platform} are not on this machine`, {
      hint: 'commit where it was packed, or pack and propose it again here: ota-publish pack DIR'
    })
  }
}

/** Who else has it. */
export interface Copies {
  /** Peers that hold every tree core whole; of other statements, peers that believe what we do. */
  readonly whole: number
  /** Peers that hold every patch core whole; null where there is none. */
  readonly patches: number | null
  /** ` of linux-arm64` where a release is for several platforms: each node holds its own. */
  readonly of: string
}

/**
 * Full copies elsewhere; `NOT_SEEDED` when they do not come in time. The statement stays out. Trees
 * are waited for: with them every node gets there. Patches make it cheap, and nodes pass on the
 * ones they took.
 */
export async function waitForCopies(
  context: OperationOptions,
  desk: Desk,
  station: Station,
  { draft, wait }: { readonly draft: Draft; readonly wait: 'alone' | number }
): Promise<Copies> {
  if (wait === 'alone' || station.wire === null) return { whole: 0, patches: null, of: '' }
  const count = (): Copies => countCopies(station, draft)
  const later = draft.body.tag === 'release' ? ': behind another rollout they fetch it later' : ''
  const withinMs = context.timeoutMs ?? WAIT_MS
  await waitUntil(
    desk,
    () => {
      const { whole, of } = count()
      const peers = station.wire?.peers().length ?? 0
      const have = `${whole} of ${wait}, ${amount(peers, 'peer')}`
      context.out.progress(`waiting for copies${of}`, have)
      return whole >= wait
    },
    {
      withinMs,
      signal: context.signal,
      late: () => {
        const { whole, of } = count()
        const have = `${whole} of ${wait} full copies${of} elsewhere`
        return new OtaError('NOT_SEEDED', `${nameOf(draft)} is committed, but has ${have}`, {
          hint: `keep "ota-publish seed" running until nodes hold it${later}`,
          facts: { have: whole, need: wait }
        })
      }
    }
  )
  return count()
}

function countCopies(station: Station, { body }: Draft): Copies {
  if (body.tag !== 'release') return { whole: station.inAgreement(), patches: null, of: '' }
  const { artifacts } = body.release
  const { trees, patches, rarest } = copiesOf(station, artifacts)
  const of = artifacts.length > 1 && rarest !== null ? ` of ${rarest}` : ''
  return { whole: trees, patches, of }
}
