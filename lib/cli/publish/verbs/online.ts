import { equal, type Bytes } from '../../../base/bytes.ts'
import { OtaError } from '../../../base/errors.ts'
import { KIB, SECOND } from '../../../base/units.ts'
import type { Authority } from '../../../authority/authority.ts'
import { sleep } from '../../../base/sleep.ts'
import type { Believed } from '../../../trust/belief/believed.ts'
import type { KnownRelease } from '../../../trust/belief/known.ts'
import { formatJoin, parseJoin } from '../../../trust/join.ts'
import type { Desk } from '../../../publish/desk.ts'
import type { Context, Outcome } from '../../frame/program.ts'
import { amount, escapeText } from '../../frame/text.ts'
import { parseSize } from '../../frame/units.ts'
import { needAuthority, openFor, readJoin, releaseNamed, writeJoin } from '../belief.ts'
import { absolute, deskOf } from '../desk.ts'
import {
  buildPatches,
  buildSourceCore,
  buildTree,
  copiesOf,
  dropOld,
  isTreeHere,
  servedReleases
} from '../online/cores.ts'
import { askUntil, atStation } from '../online/at-station.ts'
import { KeptMirror } from '../online/kept-mirror.ts'
import { networkOf } from '../online/network.ts'
import type { Station } from '../online/station.ts'

/** How long `join` looks for a peer that has the trust. */
const JOIN_MS = 10 * SECOND
const POLL_MS = SECOND
/** Same minimum as `limits.upload`; at this rate a block takes about 15 seconds. */
const UPLOAD_MIN = 16 * KIB

/** `join`: follows a network; without JOIN it prints the newest join string. */
export async function join(context: Context): Promise<Outcome> {
  const publisher = deskOf(context)
  const text = context.args[0]
  if (text === undefined) return await printJoin(context, publisher)
  const wanted = parseJoin(text)
  if (context.dryRun) return { data: { join: text } }
  await writeJoin(publisher, wanted)
  const authority = await openFor(publisher, wanted)
  if (authority.believed.trust === null) await fetchTrust(context, publisher, authority)
  const { trust, network } = authority.believed
  const data = { network, trust: trust?.body.version ?? null, join: text }
  const where = `following ${formatJoin(network).slice(0, 8)}`
  const state =
    trust === null
      ? 'no peer had its trust yet: it comes with the next command that is online'
      : `trust ${trust.body.version} of ${trust.body.name}`
  context.out.result('join', data, `${where}: ${state}`)
  if (trust === null && context.flags.text('invite') === null) {
    context.out.note('where nodes talk to members only, a slot is needed: --invite FILE')
  }
  return { data }
}

/** Finding no peers is not an error: the trust can be fetched later. */
async function fetchTrust(context: Context, publisher: Desk, authority: Authority): Promise<void> {
  const network = await networkOf(context, publisher)
  if (network.bootstrap === 'none' && network.peers.length === 0) return
  const request = {
    what: 'looking for peers',
    withinMs: context.timeoutMs ?? JOIN_MS,
    isHere: () => authority.believed.trust !== null
  }
  await atStation(context, { desk: publisher, authority, network }, async (peer) => {
    await askUntil(context, { desk: publisher, station: peer }, request)
  })
}

async function printJoin(context: Context, publisher: Desk): Promise<Outcome> {
  const authority = await needAuthority(publisher)
  const { network, trust } = authority.believed
  const stored = await readJoin(publisher)
  const checkpoint = trust === null ? (stored?.checkpoint ?? null) : versionOf(trust)
  const text = formatJoin(network, checkpoint)
  context.out.result('join', { network, join: text }, text)
  return { data: { network, join: text } }
}

function versionOf(trust: { readonly id: Bytes; readonly body: { readonly version: number } }) {
  return { version: trust.body.version, id: trust.id }
}

/** `seed`: serves statements and tree cores, and follows the network, until it is stopped. */
export async function seed(context: Context): Promise<Outcome> {
  const { out } = context
  const publisher = deskOf(context)
  const authority = await needAuthority(publisher)
  const network = await networkOf(context, publisher)
  const wanted = context.args.map((arg) => releaseNamed(authority.believed, arg))
  const options = { desk: publisher, authority, network, ...uploadOf(context) }
  return await atStation(context, options, async (peer) => {
    const cores = await serveCores(context, publisher, peer, { authority, wanted })
    const folder = context.flags.text('mirror')
    const mirror =
      folder === null
        ? null
        : new KeptMirror(context, {
            folder: absolute(folder),
            desk: publisher,
            station: peer,
            authority
          })
    await mirror?.look()
    const address = peer.wire?.address() ?? null
    const data = { address, cores, network: authority.believed.network }
    const at = address === null ? '' : ` at ${address}`
    out.result('seed', data, `seeding ${amount(cores, 'tree core')}${at}; Ctrl-C stops it`)
    await watchPeers(context, publisher, { station: peer, mirror })
    return { data }
  })
}

/** Parses `--upload` in bytes per second. */
function uploadOf({ flags }: Context): { readonly uploadBytesPerSecond?: number } {
  const text = flags.text('upload')
  if (text === null) return {}
  const uploadBytesPerSecond = parseSize(text, '--upload')
  if (uploadBytesPerSecond >= UPLOAD_MIN) return { uploadBytesPerSecond }
  throw new OtaError('USAGE', `--upload is at least 16KiB a second, got "${text}"`)
}

async function serveCores(
  context: Context,
  publisher: Desk,
  peer: Station,
  { authority, wanted }: { readonly authority: Authority; readonly wanted: readonly Bytes[] }
): Promise<number> {
  const { believed: trustState } = authority
  let cores = 0
  for (const { body } of releasesFor(trustState, wanted)) {
    if (!(await buildSourceCore(publisher, peer, body.source))) {
      context.out.note(`the source of ${escapeText(body.label)} is not on this machine`)
    }
    for (const artifact of body.artifacts) {
      if (wanted.length === 0 && !(await isTreeHere(publisher, peer, artifact))) continue
      context.out.progress('building cores', artifact.platform)
      await buildTree(publisher, peer, artifact)
      if (!(await buildPatches(publisher, peer, artifact))) {
        context.out.note(`the patches of ${escapeText(body.label)} are not on this machine`)
      }
      copiesOf(peer, [artifact])
      cores += 1
    }
  }
  await dropOld(publisher, peer, trustState)
  return cores
}

function releasesFor(trustState: Believed, wanted: readonly Bytes[]): readonly KnownRelease[] {
  const served = servedReleases(trustState)
  if (wanted.length === 0) return served
  const found = served.filter(({ id }) => wanted.some((one) => equal(one, id)))
  if (found.length === wanted.length) return found
  throw new OtaError('USAGE', 'a release to seed is not among the last ten admitted of a channel')
}

async function watchPeers(
  context: Context,
  publisher: Desk,
  { station: peer, mirror }: { readonly station: Station; readonly mirror: KeptMirror | null }
): Promise<void> {
  let before = ''
  while (!context.signal.aborted) {
    const peers = peer.wire?.peers().length ?? 0
    const census = peer.census()
    const text = `${amount(peers, 'peer')}, ${amount(census, 'node')} counted`
    if (text !== before) {
      before = text
      context.out.result('peers', { peers, census }, null)
      context.out.note(text)
      await peer.keepCensus()
    }
    await mirror?.look()
    await sleep(publisher.clock, POLL_MS, context.signal)
  }
}
