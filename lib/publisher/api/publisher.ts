/** Implements `upswell/publish` with the operations that `ota-publish` runs. */
import { resolve } from 'node:path'
import { noop } from '../../core/base/noop.ts'
import { equal, fromText, toText, copy, type Bytes } from '../../core/base/bytes.ts'
import { HOUR } from '../../core/base/units.ts'
import { OtaError } from '../../core/base/errors.ts'
import { decodeAnswer, decodeRequest, encodeAnswer } from '../../core/records/signer-exchange.ts'
import { fromLine, toLine } from '../../core/trust/z32-file.ts'
import { parseCount } from '../../core/base/quantities.ts'
import { toShortZ32, toZ32 } from '../../core/trust/z32.ts'
import { assert } from '../../core/base/assert.ts'
import { unpackInput } from '../../host/builder/unpack-input.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import type { BoxPair } from '../../core/trust/private/box.ts'
import { withPeer, withSession, type PeerSession } from '../network/peer-session.ts'
import { contentsOf, refuseIgnored, refuseSecrets } from '../operations/check-contents.ts'
import type { SyncResult } from '../network/sync-need.ts'
import { syncHome } from '../network/sync-home.ts'
import type { PublisherContext, Operation } from '../context.ts'
import type { PublisherNetworkOptions } from '../network/publisher-peer.ts'
import { likelyBlocking } from '../release/queue.ts'
import { releaseName } from '../release/select.ts'
import { baseTreeFinder } from '../operations/published-trees.ts'
import { checkFileKind } from '../keys/card.ts'
import { draftFromStatement, draftName, type Draft } from '../drafts/request.ts'
import { decodePackFile, encodePackFile } from '../pack/pack.ts'
import { draftRelease, withOtaJson } from '../operations/propose.ts'
import { finishPack, scanFolder, type PackResult, type ScannedFolder } from '../operations/pack.ts'
import { loadTrusts, signWithKey } from '../operations/sign.ts'
import { openContext } from '../open-context.ts'
import { isAheadOfHome, publishCommit, verifySigned } from '../operations/commit.ts'
import { publishReleaseCommit } from '../operations/commit-release.ts'
import { findBlockedRollout, type KeyOpener } from '../operations/settle-clash.ts'
import { openAuthority, readJoin } from '../trust-store.ts'
import { fetchReplaced, withChannel } from '../operations/channel-defaults.ts'
import { readSeederRecord } from '../network/seeder-record.ts'
import { formatBootstrap, resolveSettings, toNetworkOptions } from '../network/settings.ts'
import { parseBootstrap } from '../../net/gossip/discovery/peer-address.ts'
import { selectSigningKeys } from '../drafts/sign.ts'
import { syncFleet, countChannel } from '../release/sync-fleet.ts'
import { stageImage } from '../image/input.ts'
import {
  openExternalKey,
  readerPairOf,
  selectReaderKey,
  unlockKey,
  wipeKey,
  type SigningKey
} from '../keys/key-store.ts'
import type {
  CommitOptions,
  FileText,
  NetworkOptions,
  PackedTree,
  PackOptions,
  ProposeOptions,
  Publication,
  Publisher,
  PublisherOptions,
  ReleaseRequest,
  RequestSignature,
  SignOptions
} from './types.ts'
import { releaseSettings, sessionOptions, type Home } from './home.ts'
import { openSeeder } from './seeder.ts'
import { abort, readStatus, rollback, toRequest, widen } from './steer.ts'
import { waitForRollout } from './wait.ts'

/** Opens nothing until a method is called. */
export function createPublisher(options: PublisherOptions = {}): Publisher {
  const { onEvent = noop, network = {}, signal = new AbortController().signal } = options
  let lastProgress = ''
  const out: Operation['out'] = {
    progress(activity, status) {
      // Operations repeat their progress for a terminal, which redraws one line.
      const text = `${activity} ${status}`.trim()
      if (text !== lastProgress) onEvent({ tag: 'progress', text })
      lastProgress = text
    },
    note: (text) => onEvent({ tag: 'note', text }),
    warn: (text) => onEvent({ tag: 'warning', text }),
    detail: noop,
    id: (bytes) => toShortZ32(bytes)
  }
  const context = openContext(options.home ?? null, process.env)
  const { decryptWith } = options
  const publisher: PublisherContext =
    decryptWith === undefined
      ? context
      : { ...context, openReader: (trust) => openReader(context, trust, decryptWith) }
  const home: Home = {
    operation: { signal, out, timeoutMs: null, dryRun: false },
    publisher,
    network: network === false ? null : () => resolveNetwork(publisher, network)
  }
  return {
    pack: (path, settings = {}) => keepAlive(signal, () => pack(home, path, settings)),
    propose: (packs, settings = {}) =>
      keepAlive(signal, () => propose(home, [packs].flat(), settings)),
    sign: (request, settings) => keepAlive(signal, () => sign(home, request, settings)),
    commit: (request, signatures, settings = {}) =>
      keepAlive(signal, () => commit(home, request, signatures, settings)),
    wait: (release, settings = {}) =>
      keepAlive(signal, () =>
        waitForRollout(home, release, settings.timeoutMs, keyOpener(publisher, settings.signAgain))
      ),
    status: () => keepAlive(signal, () => readStatus(home)),
    widen: (release, settings = {}) => keepAlive(signal, () => widen(home, release, settings)),
    abort: (release, settings = {}) => keepAlive(signal, () => abort(home, release, settings)),
    rollback: (settings = {}) => keepAlive(signal, () => rollback(home, settings)),
    seed: (settings = {}) => keepAlive(signal, () => openSeeder(home, settings))
  }
}

async function pack(home: Home, path: string, options: PackOptions): Promise<PackedTree> {
  const { operation, publisher } = home
  const { platform = null, exclude = [], allowSecrets = false } = options
  const { patchFrom = [], compression = 'fast' } = options
  const changes = exclude.length === 0 ? [] : ['exclude']
  const trees = (await stageImage(operation, publisher, { input: path, platform, changes })) ?? [
    { folder: await unpackInput(publisher.disk, resolve(path), publisher.paths.laid), platform }
  ]
  const scanned: ScannedFolder[] = []
  for (const tree of trees)
    scanned.push(await scanFolder(operation, publisher, { ...tree, exclude }))
  const contents = scanned.map((tree) => contentsOf(tree, path, allowSecrets || []))
  for (const one of contents) refuseSecrets(one, 'in allowSecrets')
  const settings = {
    enabled: patchFrom !== false,
    from: patchFrom || [],
    memoryBytes: null,
    compression
  }
  const finish = async (session?: PeerSession) => {
    for (const one of contents)
      await refuseIgnored(operation, { publisher, ...(session && { session }) }, one)
    const finder = session && { findTrees: baseTreeFinder(operation, session) }
    const results: PackResult[] = []
    for (const tree of scanned)
      results.push(await finishPack(operation, publisher, tree, { ...settings, ...finder }))
    return results
  }
  const results =
    settings.enabled && (await readJoin(publisher)) !== null
      ? await withSession(operation, await sessionOptions(home), finish)
      : await finish()
  const [first, ...others] = results.map(describePack)
  assert(first !== undefined, 'there is a tree')
  const text = toText(encodePackFile(results.map(({ file }) => file)))
  return { text, ...first, ...(others.length > 0 && { others }) }
}

function describePack({ file: { artifact }, patches }: PackResult): Omit<PackedTree, 'text'> {
  return {
    treeDigest: toZ32(artifact.treeDigest),
    platform: artifact.platform,
    files: artifact.entries,
    bytes: artifact.bytes,
    patches: patches.updates.flatMap(({ release, patchBytes }) =>
      release === null || patchBytes === null
        ? []
        : [{ from: toZ32(release.id), bytes: patchBytes }]
    )
  }
}

async function propose(
  home: Home,
  packs: readonly FileText[],
  options: ProposeOptions
): Promise<ReleaseRequest> {
  const { operation, publisher } = home
  const settings = await withChannel(publisher, await releaseSettings(publisher, options))
  const files = packs.flatMap((file) => decodePackFile(bytesOf(file, 'the pack'), 'the pack'))
  const content = {
    packs: await Promise.all(files.map((file) => withOtaJson(publisher, file))),
    source: null
  }
  const session = await sessionOptions(home)
  const { draft, release } = await withSession(operation, session, async (peers) => {
    await peers.connect(null)
    await syncFleet(operation, peers)
    await fetchReplaced(operation, peers, settings.channel, content)
    const request = {
      ...settings,
      ...content,
      counted:
        settings.nodes === null ? await countChannel(operation, peers, settings.channel) : null,
      defaultKind: 'code' as const,
      blocked: findBlockedRollout(peers, settings.channel)
    }
    const { trustState } = peers.authority
    const proposed = await draftRelease(operation, publisher, trustState, request)
    for (const text of proposed.overrides) operation.out.note(text)
    const earlier = likelyBlocking(trustState, { body: proposed.release }, publisher.clock.wallMs())
    if (earlier !== null) {
      const skip = `to skip the queue, set supersedes: '${toShortZ32(earlier.id)}'`
      operation.out.note(
        `if ${releaseName(earlier)} is still rolling out, this release waits for it; ${skip}`
      )
    }
    return proposed
  })
  const { channel, seq, label } = release
  return { ...toRequest(draft), channel, seq, label }
}

async function sign(
  { publisher }: Home,
  request: FileText,
  options: SignOptions = {}
): Promise<RequestSignature> {
  const { key: label = null } = options
  const loaded = await loadTrusts(publisher, decodeDraft(request))
  const { draft, trust } = loaded
  const [info, ...others] = await selectSigningKeys(publisher, draft, { trust, label })
  if (info === undefined || others.length > 0) {
    throw new OtaError('USAGE', 'several local keys are eligible', {
      hint: 'select one with the key option'
    })
  }
  const entry = await signWithKey(loaded, info, () => openKey(publisher, info.label, options))
  return { text: toText(toLine(encodeAnswer({ statement: draft.id, entry }))), key: info.label }
}

async function commit(
  home: Home,
  request: FileText,
  signatures: readonly FileText[],
  { seeds = 0, timeoutMs, signAgain }: CommitOptions
): Promise<Publication> {
  const { publisher } = home
  const operation = { ...home.operation, timeoutMs: timeoutMs ?? null }
  parseCount(String(seeds), 'seeds', { min: 0, max: 64 })
  if (seeds > 0 && home.network === null) throw new OtaError('USAGE', 'seeds needs a network')
  const draft = decodeDraft(request)
  const answers = [signatures].flat().map((file) => decodeAnswer(decodeFile(file, 'answer')))
  if (answers.some(({ statement }) => !equal(statement, draft.id))) {
    throw new OtaError('BAD_SIGNATURE', `a signature is not for ${draftName(draft)}`)
  }
  const entries = [...draft.statement.entries, ...answers.map(({ entry }) => entry)]
  // A running seeder has kept the home in sync, and announces the statement.
  const isSeeded = seeds === 0 && (await readSeederRecord(publisher)) !== null
  const network = isSeeded ? null : ((await home.network?.()) ?? null)
  const isUnanswered =
    network !== null && (await syncIfBehind(operation, publisher, draft, network)) === 'unanswered'
  const verified = await verifySigned(operation, publisher, draft, entries)
  const isSynced = isSeeded || isUnanswered
  const wait = seeds || ('alone' as const)
  const checked = { ...verified, wait, isSynced, isAlone: home.network === null }
  const options = { network, openKey: keyOpener(publisher, signAgain) }
  const { copies, id } =
    draft.body.tag === 'release'
      ? await publishReleaseCommit(operation, publisher, checked, options)
      : { ...(await publishCommit(operation, publisher, checked, network)), id: draft.id }
  return { id: toZ32(id), copies: copies.whole }
}

/** Returns null if the home has all that the draft builds on. */
async function syncIfBehind(
  operation: Operation,
  publisher: PublisherContext,
  draft: Draft,
  network: PublisherNetworkOptions
): Promise<SyncResult | null> {
  const authority = await openAuthority(publisher)
  if (authority === null || !isAheadOfHome(authority.trustState, draft)) return null
  return await withPeer(operation, { publisher, authority, network, feeds: false }, (peer) =>
    syncHome(operation, { publisher, authority, peer }, { subject: 'statements' })
  )
}

async function resolveNetwork(
  publisher: PublisherContext,
  network: NetworkOptions
): Promise<PublisherNetworkOptions> {
  const nodes = network.bootstrap ?? null
  const bootstrap = nodes === null ? undefined : formatBootstrap(parseBootstrap(nodes))
  const seeder = await readSeederRecord(publisher)
  const settings = await resolveSettings(publisher, { ...network, bootstrap }, null, seeder)
  return await toNetworkOptions(publisher, settings, null)
}

function decodeDraft(request: FileText): Draft {
  return draftFromStatement(decodeRequest(decodeFile(request, 'request')))
}

function decodeFile(file: FileText, kind: 'request' | 'answer'): Bytes {
  const name = kind === 'answer' ? 'the signature' : 'the request'
  const bytes = fromLine(bytesOf(file, name), name)
  checkFileKind(bytes, kind, name)
  return bytes
}

function bytesOf(file: FileText | undefined, name: string): Bytes {
  if (typeof file?.text === 'string') return fromText(file.text)
  throw new OtaError('USAGE', `${name} must be an object with the file's content as "text"`)
}

/** The clock's timers do not keep a process alive while an operation only waits. */
async function keepAlive<T>(signal: AbortSignal, work: () => Promise<T>): Promise<T> {
  signal.throwIfAborted()
  const timer = setInterval(noop, HOUR)
  try {
    return await work()
  } finally {
    clearInterval(timer)
  }
}

function keyOpener(publisher: PublisherContext, options?: SignOptions): KeyOpener | null {
  return options === undefined ? null : ({ label }) => openKey(publisher, label, options)
}

/** The caller wipes the key. */
async function openKey(
  publisher: PublisherContext,
  label: string,
  { passphrase, signWith }: SignOptions
): Promise<SigningKey> {
  const secret =
    passphrase === undefined
      ? null
      : typeof passphrase === 'string'
        ? fromText(passphrase)
        : copy(passphrase)
  try {
    if (signWith !== undefined)
      return await openExternalKey(publisher, label, { sign: signWith, passphrase: secret })
    if (secret !== null) return await unlockKey(publisher, label, secret)
    throw new OtaError('USAGE', 'sign needs the passphrase or signWith option')
  } finally {
    secret?.fill(0)
  }
}

async function openReader(
  publisher: PublisherContext,
  trust: Trust,
  options: SignOptions
): Promise<BoxPair> {
  const wanted = { label: options.key ?? null, isExternal: options.signWith !== undefined }
  const { label } = await selectReaderKey(publisher, trust, wanted)
  const key = await openKey(publisher, label, options)
  try {
    return await readerPairOf(trust, key)
  } finally {
    wipeKey(key)
  }
}
