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
const LOOK_MS = SECOND
/** As of a node (`limits.upload`): below it one block takes a quarter of a minute. */
const UPLOAD_LEAST = 16 * KIB

/** `join`: follows a network; without JOIN it prints the newest join string. */
export async function join(context: Context): Promise<Outcome> {
  const desk = deskOf(context)
  const text = context.args[0]
  if (text === undefined) return await printJoin(context, desk)
  const wanted = parseJoin(text)
  if (context.dryRun) return { data: { join: text } }
  await writeJoin(desk, wanted)
  const authority = await openFor(desk, wanted)
  if (authority.believed.trust === null) await fetchTrust(context, desk, authority)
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

/** Nobody there is no failure: the join string is kept and the trust comes later. */
async function fetchTrust(context: Context, desk: Desk, authority: Authority): Promise<void> {
  const network = await networkOf(context, desk)
  if (network.bootstrap === 'none' && network.peers.length === 0) return
  const wish = {
    what: 'looking for peers',
    withinMs: context.timeoutMs ?? JOIN_MS,
    isHere: () => authority.believed.trust !== null
  }
  await atStation(context, { desk, authority, network }, async (station) => {
    await askUntil(context, { desk, station }, wish)
  })
}

async function printJoin(context: Context, desk: Desk): Promise<Outcome> {
  const authority = await needAuthority(desk)
  const { network, trust } = authority.believed
  const kept = await readJoin(desk)
  const checkpoint = trust === null ? (kept?.checkpoint ?? null) : versionOf(trust)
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
  const desk = deskOf(context)
  const authority = await needAuthority(desk)
  const network = await networkOf(context, desk)
  const wanted = context.args.map((word) => releaseNamed(authority.believed, word))
  const post = { desk, authority, network, ...uploadOf(context) }
  return await atStation(context, post, async (station) => {
    const cores = await serveCores(context, desk, station, { authority, wanted })
    const folder = context.flags.text('mirror')
    const mirror =
      folder === null
        ? null
        : new KeptMirror(context, { folder: absolute(folder), desk, station, authority })
    await mirror?.look()
    const address = station.wire?.address() ?? null
    const data = { address, cores, network: authority.believed.network }
    const at = address === null ? '' : ` at ${address}`
    out.result('seed', data, `seeding ${amount(cores, 'tree core')}${at}; Ctrl-C stops it`)
    await watchPeers(context, desk, { station, mirror })
    return { data }
  })
}

/** `--upload`, in bytes a second; `USAGE` for less than any peer waits for. */
function uploadOf({ flags }: Context): { readonly uploadBytesPerSecond?: number } {
  const text = flags.text('upload')
  if (text === null) return {}
  const uploadBytesPerSecond = parseSize(text, '--upload')
  if (uploadBytesPerSecond >= UPLOAD_LEAST) return { uploadBytesPerSecond }
  throw new OtaError('USAGE', `--upload is at least 16KiB a second, got "${text}"`)
}

async function serveCores(
  context: Context,
  desk: Desk,
  station: Station,
  { authority, wanted }: { readonly authority: Authority; readonly wanted: readonly Bytes[] }
): Promise<number> {
  const { believed } = authority
  let cores = 0
  for (const { body } of releasesFor(believed, wanted)) {
    if (!(await buildSourceCore(desk, station, body.source))) {
      context.out.note(`the source of ${escapeText(body.label)} is not on this machine`)
    }
    for (const artifact of body.artifacts) {
      if (wanted.length === 0 && !(await isTreeHere(desk, station, artifact))) continue
      context.out.progress('building cores', artifact.platform)
      await buildTree(desk, station, artifact)
      if (!(await buildPatches(desk, station, artifact))) {
        context.out.note(`the patches of ${escapeText(body.label)} are not on this machine`)
      }
      copiesOf(station, [artifact])
      cores += 1
    }
  }
  await dropOld(desk, station, believed)
  return cores
}

function releasesFor(believed: Believed, wanted: readonly Bytes[]): readonly KnownRelease[] {
  const served = servedReleases(believed)
  if (wanted.length === 0) return served
  const found = served.filter(({ id }) => wanted.some((one) => equal(one, id)))
  if (found.length === wanted.length) return found
  throw new OtaError('USAGE', 'a release to seed is not among the last ten admitted of a channel')
}

async function watchPeers(
  context: Context,
  desk: Desk,
  { station, mirror }: { readonly station: Station; readonly mirror: KeptMirror | null }
): Promise<void> {
  let before = ''
  while (!context.signal.aborted) {
    const peers = station.wire?.peers().length ?? 0
    const census = station.census()
    const text = `${amount(peers, 'peer')}, ${amount(census, 'node')} counted`
    if (text !== before) {
      before = text
      context.out.result('peers', { peers, census }, null)
      context.out.note(text)
      await station.keepCensus()
    }
    await mirror?.look()
    await sleep(desk.clock, LOOK_MS, context.signal)
  }
}
