import { OtaError } from '../../../base/errors.ts'
import { endorserFor, isEndorser, signEndorse } from '../../../publish/acts/endorse.ts'
import type { Desk } from '../../../publish/desk.ts'
import { listKeys, type SigningKey } from '../../../publish/papers/keyfile.ts'
import type { KnownRelease } from '../../../trust/belief/known.ts'
import type { Context, Outcome } from '../../frame/program.ts'
import { escapeText } from '../../frame/text.ts'
import { formatDuration } from '../../frame/units.ts'
import { openActor } from '../acting.ts'
import { needAuthority } from '../belief.ts'
import { deskOf } from '../desk.ts'
import { ownsFeed } from '../online/append.ts'
import { findReleased } from '../online/find.ts'
import { elsewhereFor } from '../signer.ts'
import { heldBy, reachOf, sayAs } from './alone.ts'

/** `endorse`: the one key outside of the trust that a release names says yes, or takes it back. */
export async function endorse(context: Context): Promise<Outcome> {
  const { out, flags } = context
  const desk = deskOf(context)
  const authority = await needAuthority(desk)
  const release = await findReleased(context, desk, authority, context.args[0] ?? '')
  const { network } = authority.believed
  const { key, name } = endorserFor(release)
  const wish = { given: !flags.has('take-back'), forMs: flags.duration('for') }
  const how = reachOf(context)
  const data = { release: release.id, key, name, given: wish.given, forMs: wish.forMs }
  if (context.dryRun) return { data: { ...data, dryRun: true } }
  const signer = await signerOf(context, desk, release)
  const said = await sayAs(context, desk, authority, {
    key: signer,
    how,
    feeds: await ownsFeed(desk, authority.believed),
    sign: async () => {
      const by = { sign: signer.sign, nowMs: desk.clock.wallMs() }
      return await signEndorse(network, release, wish, by)
    }
  })
  const until = wish.forMs === null ? '' : ` for ${formatDuration(wish.forMs)}`
  const words = wish.given ? `endorses release ${out.id(release.id)}${until}` : 'takes it back'
  const { id, peers } = said
  out.result('endorse', { ...data, endorse: id, peers }, [
    `${escapeText(name)} ${words}`,
    heldBy(peers)
  ])
  return { data: { ...data, endorse: id, peers } }
}

/** By `--sign-with` wherever the key lies, without any file of it here; else the key file here. */
async function signerOf(
  context: Context,
  desk: Desk,
  release: KnownRelease
): Promise<Pick<SigningKey, 'sign' | 'drawSecret'>> {
  const { key, name } = endorserFor(release)
  const sign = elsewhereFor(context, key)
  if (sign !== null) return { drawSecret: null, sign }
  const mine = (await listKeys(desk)).find((one) => isEndorser(release, one.key))
  if (mine !== undefined) return await openActor(context, desk, mine)
  throw new OtaError('BAD_KEY', `no key here is that of "${name}", whom the release names`, {
    hint: 'sign where it lies: --sign-with "PROGRAM ARG...", which gets the bytes on its stdin'
  })
}
