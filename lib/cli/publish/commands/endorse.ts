import { OtaError } from '../../../core/base/errors.ts'
import { requireEndorser, isEndorser, signEndorse } from '../../../publisher/evidence/endorse.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import { listKeys, type SigningKey } from '../../../publisher/keys/key-store.ts'
import type { KnownRelease } from '../../../core/trust/state/known-statement.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { formatDuration } from '../../../core/base/quantities.ts'
import { openRoleKey } from '../signing-helpers.ts'
import { requireAuthority } from '../../../publisher/trust-store.ts'
import { createPublisherContext } from '../io.ts'
import { ownsFeed } from '../../../publisher/network/local-feeds.ts'
import { findAdmittedRelease } from '../find-release.ts'
import { externalSignerFor } from '../open-key.ts'
import { deliveryMessage, readDeliveryOptions, signAndPublish } from './brake-attest.ts'

/** `endorse`: gives or withdraws the external endorsement a release requires. */
export async function endorse(context: CommandContext): Promise<CommandResult> {
  const { out, flags } = context
  const publisher = createPublisherContext(context)
  const authority = await requireAuthority(publisher)
  const release = await findAdmittedRelease(context, publisher, authority, context.args[0] ?? '')
  const { network } = authority.trustState
  const { key, name } = requireEndorser(release)
  const request = { given: !flags.has('take-back'), forMs: flags.duration('for') }
  const delivery = readDeliveryOptions(context)
  const data = { release: release.id, key, name, given: request.given, forMs: request.forMs }
  if (context.dryRun) return { data: { ...data, dryRun: true } }
  const signer = await openEndorserKey(context, publisher, release)
  const published = await signAndPublish(context, publisher, authority, {
    key: signer,
    delivery,
    feeds: await ownsFeed(publisher, authority.trustState),
    sign: async () => {
      const signing = { sign: signer.sign, nowMs: publisher.clock.wallMs() }
      return await signEndorse(network, release, request, signing)
    }
  })
  const until = request.forMs === null ? '' : ` for ${formatDuration(request.forMs)}`
  const action = request.given
    ? `endorses release ${out.id(release.id)}${until}`
    : 'withdraws the endorsement'
  const { id, peers } = published
  out.result('endorse', { ...data, endorse: id, peers }, [
    `${escapeText(name)} ${action}`,
    deliveryMessage(peers)
  ])
  return { data: { ...data, endorse: id, peers } }
}

/** Uses `--sign-with`, which needs no key file, or else the local key. */
async function openEndorserKey(
  context: CommandContext,
  publisher: PublisherContext,
  release: KnownRelease
): Promise<Pick<SigningKey, 'sign' | 'drawSecret'>> {
  const { key, name } = requireEndorser(release)
  const sign = externalSignerFor(context, key)
  if (sign !== null) return { drawSecret: null, sign }
  const local = (await listKeys(publisher)).find((info) => isEndorser(release, info.key))
  if (local !== undefined) return await openRoleKey(context, publisher, local)
  throw new OtaError('BAD_KEY', `no local key matches the release's endorser "${name}"`, {
    hint: 'use an external signer: --sign-with "PROGRAM ARG..." receives the bytes on stdin'
  })
}
