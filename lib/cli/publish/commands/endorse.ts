import { OtaError } from '../../../core/base/errors.ts'
import { requireEndorser, signEndorse } from '../../../publisher/evidence/endorse.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import { listKeys, type SigningKey } from '../../../publisher/keys/key-store.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { formatDuration } from '../../../core/base/quantities.ts'
import { openRoleKey } from '../signing-helpers.ts'
import { ownsFeed } from '../../../publisher/network/local-feeds.ts'
import { findAdmittedRelease } from '../synced-view.ts'
import { externalSignerFor } from '../open-key.ts'
import { deliveryMessage, readDeliveryOptions, signAndPublish } from './brake-attest.ts'
import type { Endorser } from '../../../core/records/authority/approval-extensions.ts'
import { equal } from '../../../core/base/bytes.ts'
import { openHome } from '../home.ts'

/** `endorse`: gives or withdraws the external endorsement a release requires. */
export async function endorse(context: CommandContext): Promise<CommandResult> {
  const { out, flags } = context
  const home = await openHome(context)
  const { publisher, authority } = home
  const { release } = await findAdmittedRelease(context, home)
  const { network } = authority.trustState
  const { key, name } = requireEndorser(release)
  const request = { given: !flags.has('take-back'), forMs: flags.duration('for') }
  const delivery = readDeliveryOptions(context)
  const data = { release: release.id, key, name, given: request.given, forMs: request.forMs }
  if (context.dryRun) {
    const message = `would ${request.given ? 'endorse' : 'withdraw the endorsement of'} release ${out.id(release.id)}`
    return { data: { ...data, dryRun: true }, message }
  }
  const signer = await openEndorserKey(context, publisher, { key, name })
  const { id, peers } = await signAndPublish(context, home, {
    key: signer,
    delivery,
    feeds: await ownsFeed(publisher, authority.trustState),
    sign: (nowMs) => signEndorse(network, release, request, { sign: signer.sign, nowMs })
  })
  const until = request.forMs === null ? '' : ` for ${formatDuration(request.forMs)}`
  const action = request.given
    ? `endorses release ${out.id(release.id)}${until}`
    : 'withdraws the endorsement'
  const lines = [`${escapeText(name)} ${action}`, deliveryMessage(peers)]
  return out.conclude('endorse', { ...data, endorse: id, peers }, lines)
}

/** Uses `--sign-with`, which needs no key file, or else the local key. */
async function openEndorserKey(
  context: CommandContext,
  publisher: PublisherContext,
  { key, name }: Endorser
): Promise<Pick<SigningKey, 'sign' | 'drawSecret'>> {
  const sign = externalSignerFor(context, key)
  if (sign !== null) return { drawSecret: null, sign }
  const local = (await listKeys(publisher)).find((info) => equal(info.key, key))
  if (local !== undefined) return await openRoleKey(context, publisher, local)
  throw new OtaError('BAD_KEY', `no local key matches the release's endorser "${name}"`, {
    hint: 'use an external signer: --sign-with "PROGRAM ARG..." receives the bytes on stdin'
  })
}
