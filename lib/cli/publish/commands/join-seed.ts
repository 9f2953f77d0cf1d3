import { OtaError } from '../../../core/base/errors.ts'
import { SECOND } from '../../../core/base/units.ts'
import { sleep } from '../../../core/base/sleep.ts'
import { formatJoin, parseJoin } from '../../../core/trust/join-string.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { pluralize } from '../../../core/base/format-text.ts'
import { parseSize } from '../../../core/base/quantities.ts'
import {
  openAuthorityFor,
  readJoin,
  writeJoin,
  type PublisherHome
} from '../../../publisher/trust-store.ts'
import { createPublisherContext } from '../io.ts'
import { readNetworkOptions, savePeerFlags } from '../network-options.ts'
import { warnOfExpiry } from '../../../publisher/home/trust-renewal.ts'
import { markUnsynced } from '../../../publisher/home/restored-home.ts'
import { withPeer } from '../../../publisher/network/peer-session.ts'
import { syncStatements } from '../../../publisher/network/sync.ts'
import { openSeeder, uploadBytesPerSecondMin } from '../../../publisher/api/seeder.ts'
import { openHome, openSyncedHome, syncOpenHome } from '../home.ts'

/** How long `join` looks for a peer that has the trust. */
const JOIN_MS = 10 * SECOND
/** The same if it can only search the local network. */
const LAN_MS = 5 * SECOND
const POLL_MS = SECOND

/** `join`: follows a network; without JOIN it prints the newest join string. */
export async function join(context: CommandContext): Promise<CommandResult> {
  const text = context.args[0]
  if (text === undefined) return await printJoin(context)
  const publisher = createPublisherContext(context)
  const wanted = parseJoin(text)
  if (context.dryRun)
    return {
      data: { join: text },
      message: `would follow ${formatJoin(wanted.network).slice(0, 8)}`
    }
  await writeJoin(publisher, wanted)
  await savePeerFlags(context, publisher)
  const authority = await openAuthorityFor(publisher, wanted)
  if (authority.trustState.trust === null) await fetchTrust(context, { publisher, authority })
  else
    await syncOpenHome(
      context,
      { publisher, authority },
      { subject: 'statements', isOnlineIfNew: true }
    )
  warnOfExpiry(context, publisher, authority.trustState)
  const { trust, network } = authority.trustState
  const data = { network, trust: trust?.body.version ?? null, join: text }
  const heading = `following ${formatJoin(network).slice(0, 8)}`
  const state =
    trust === null
      ? 'reached no peer that has this network; the next online command tries again'
      : `trust ${trust.body.version} of ${trust.body.name}`
  context.out.result('join', data, `${heading}: ${state}`)
  if (trust === null) {
    const invite = context.flags.has('invite')
      ? ''
      : "; a private network also needs a signer's key or --invite FILE"
    context.out.warn(
      `nothing was fetched: pass --peers with an address from "ota-node status"${invite}`
    )
  }
  return { data }
}

/** Finding no peers is not an error: the trust can be fetched later. */
async function fetchTrust(context: CommandContext, home: PublisherHome): Promise<void> {
  const { publisher, authority } = home
  const given = await readNetworkOptions(context, publisher)
  const hasOnlyLan = given.bootstrap === 'none' && given.peers.length === 0
  if (hasOnlyLan && given.host?.startsWith('127.') === true) return
  // The nodes that it meets are remembered for later commands.
  const searchesLan = hasOnlyLan ? 'all' : 'known'
  const network = { ...given, dialsKnownNodes: true, searchesLan } as const
  const options = { ...context, timeoutMs: context.timeoutMs ?? (hasOnlyLan ? LAN_MS : JOIN_MS) }
  await markUnsynced(publisher, 'statements')
  // The open store speeds up a long history.
  const isSynced = await withPeer(options, { ...home, network }, async (peer, session) => {
    const hasSynced = await syncStatements(options, publisher, { peer, authority })
    if (peer.gossip?.whyNoPeers()?.cause === 'refused')
      context.out.warnOnStderr(session.whyNoPeers ?? '')
    return hasSynced
  })
  if (!isSynced && authority.trustState.trust !== null) {
    context.out.warn('the sync did not finish, so releases may be missing: run join again')
  }
}

async function printJoin(context: CommandContext): Promise<CommandResult> {
  const { publisher, authority } = await openSyncedHome(context, { subject: 'statements' })
  const { network, trust } = authority.trustState
  const newest = trust && { version: trust.body.version, id: trust.id }
  const text = formatJoin(network, newest ?? (await readJoin(publisher))?.checkpoint ?? null)
  return context.out.conclude('join', { network, join: text }, text)
}

/** `seed`: serves statements and tree cores, and follows the network, until it is stopped. */
export async function seed(context: CommandContext): Promise<CommandResult> {
  const { out, flags, args, signal } = context
  const { publisher, authority } = await openHome(context)
  const { network } = authority.trustState
  const mirror = flags.text('mirror')
  const port = flags.count('tcp', 1, 65_535)
  const readOptions = async () => ({
    ...(await readNetworkOptions(context, publisher)),
    ...(port !== null && { tcp: port })
  })
  const seeder = await openSeeder(
    { operation: context, publisher, network: readOptions },
    { releases: args, ...(mirror !== null && { mirror }), ...readUploadLimit(context) }
  )
  try {
    const { address, tcpAddress: tcp, trees: cores } = seeder
    const data = { address: address || null, ...(tcp && { tcp }), cores, network }
    const at = address === '' ? '' : ` at ${address}${tcp ? ` and ${tcp}` : ''}`
    out.result('seed', data, `seeding ${pluralize(cores, 'tree core')}${at}; Ctrl-C stops it`)
    for (let lastText = ''; !signal.aborted; await sleep(publisher.clock, POLL_MS, signal)) {
      const [peers, census] = [seeder.peers(), seeder.nodes()]
      const text = `${pluralize(peers, 'peer')}, ${pluralize(census, 'node')} counted`
      if (text === lastText) continue
      lastText = text
      out.result('peers', { peers, census }, null)
      out.note(text)
    }
    return { data }
  } finally {
    await seeder.close()
  }
}

/** Parses `--upload` in bytes per second. */
function readUploadLimit({ flags }: CommandContext): { readonly uploadBytesPerSecond?: number } {
  const text = flags.text('upload')
  if (text === null) return {}
  const uploadBytesPerSecond = parseSize(text, '--upload')
  if (uploadBytesPerSecond >= uploadBytesPerSecondMin) return { uploadBytesPerSecond }
  throw new OtaError('USAGE', `--upload must be at least 16KiB per second, got "${text}"`)
}
