import { isAbsolute, relative, resolve, sep } from 'node:path'
import { equal } from '../../../core/base/bytes.ts'
import { OtaError, isOtaError, orNull } from '../../../core/base/errors.ts'
import { MIB } from '../../../core/base/units.ts'
import { readPatchSettings } from './pack.ts'
import { readPacks } from './propose.ts'
import {
  contentsOf,
  refuseIgnored,
  refuseSecrets
} from '../../../publisher/operations/check-contents.ts'
import { allowedSecrets, allowSecretsHint, resolveTrees, type InputTree } from '../input-trees.ts'
import { noteExcluded } from '../output/pack.ts'
import { offerForImage, offerOtaJson } from '../release/offer-ota-json.ts'
import {
  asPending,
  beginRelease,
  draftCandidate,
  hasSameOrder,
  publishAfterPacking,
  publishRelease
} from '../release/publish-release.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import { readFileOfKind } from '../../../publisher/keys/card.ts'
import {
  draftFromStatement,
  draftName,
  readAnswers,
  readRequest,
  withEntries,
  type Draft
} from '../../../publisher/drafts/request.ts'
import { warnOfOlderNodes } from '../../../publisher/fleet/node-versions.ts'
import type { PeerSession } from '../../../publisher/network/peer-session.ts'
import {
  finishPack,
  scanFolder,
  type PatchSettings,
  type ScannedFolder
} from '../../../publisher/operations/pack.ts'
import {
  releaseOf,
  type ReleaseContent,
  type ReleaseSettings
} from '../../../publisher/operations/propose.ts'
import { findPending, type PendingRelease } from '../../../publisher/operations/pending.ts'
import {
  sameAppFilter,
  type ChannelSettings
} from '../../../publisher/operations/channel-defaults.ts'
import { baseTreeFinder } from '../../../publisher/operations/published-trees.ts'
import { mostUsedFirst } from '../../../publisher/patches/bases.ts'
import { onlineNodes } from '../../../publisher/release/sync-fleet.ts'
import { AppFolder } from '../../../publisher/suggest/app-folder.ts'
import { requireAuthority } from '../../../publisher/trust-store.ts'
import { decodeAnswer } from '../../../core/records/signer-exchange.ts'
import { storedReleases } from '../../../core/trust/state/derive-state.ts'
import { toShortZ32, toZ32 } from '../../../core/trust/z32.ts'
import { refusePreRelease } from '../../../publisher/drafts/release.ts'
import type { OwnBuild } from '../../../publisher/review/review.ts'
import { readOtaJson } from '../../../publisher/pack/pack.ts'

/** `release`: takes a folder or image, or a request that awaited signatures, all the way to the nodes. */
export async function release(context: CommandContext): Promise<CommandResult> {
  const { flags, args } = context
  const [input = '', ...answers] = args
  const { publisher, settings } = await beginRelease(context)
  const patches = readPatchSettings(context)
  const request = await tryReadRequest(publisher, input)
  if (request !== null) {
    const stored = (await findPending(publisher, request.id)) ?? asPending(request)
    const draft = withEntries(request, [
      ...stored.draft.statement.entries,
      ...request.statement.entries
    ])
    return await resume(context, publisher, settings, { ...stored, draft, request: resolve(input) })
  }
  const [first, ...rest] = await resolveTrees(context, publisher, {
    input,
    platform: flags.text('platform'),
    offer: (suggestion, path) => offerForImage(context, publisher, suggestion, path),
    beforeUnpack: () => offerOtaJson(context, publisher, resolve(input))
  })
  if (answers.length === 0) await checkLabel(publisher, settings, first)
  const scan = async (): Promise<ScannedTrees> => {
    const all: ScannedTrees = [await scanInput(context, publisher, first, settings.channel)]
    for (const tree of rest) all.push(await scanInput(context, publisher, tree, settings.channel))
    return all
  }
  const packing = { publisher, settings, patches }
  if (answers[0] !== undefined) {
    const all = await scan()
    const answered = await findAnswered(publisher, answers[0], all[0])
    const finish = (session: PeerSession) => finishPacks(context, session, all, packing)
    return await resume(context, publisher, settings, { ...answered, finish })
  }
  const others = await readPacks(publisher, flags.list('pack'))
  return await publishAfterPacking(context, publisher, 'files', async () => {
    const all = await scan()
    const contents = all.map((tree) => contentsOf(tree, input, allowedSecrets(context)))
    for (const one of contents) refuseSecrets(one, allowSecretsHint)
    const [{ file, otaJson }] = all
    const app = new AppFolder(publisher.disk, file.folder)
    const label =
      settings.label ?? (otaJson.version || first.label || (await app.packageJson()).version)
    if (label === null) for (const text of await app.pyprojectWarnings()) context.out.note(text)
    return async (session) => {
      for (const one of contents)
        await refuseIgnored(context, { publisher, session, channel: settings.channel }, one)
      const selection = await draftCandidate(context, session, {
        artifacts: [...all, ...others.packs].map((pack) => pack.file.artifact),
        settings: { ...settings, label },
        defaultLabel: label ?? (await app.version()),
        prepare: async () => ({
          ...others,
          packs: [...(await finishPacks(context, session, all, packing)), ...others.packs]
        })
      })
      return { ...selection, builds: context.dryRun ? buildsOf(all, input) : [] }
    }
  })
}

type ScannedTrees = [ScannedFolder, ...ScannedFolder[]]

/** Makes the patches of each platform's tree. */
async function finishPacks(
  context: CommandContext,
  session: PeerSession,
  all: ScannedTrees,
  { publisher, settings: { channel, isHotfix }, patches }: Packing
): Promise<ReleaseContent['packs']> {
  const findTrees = baseTreeFinder(context, session)
  const running =
    isHotfix === true ? onlineNodes(session, channel).map((node) => node.release) : null
  const urgentBases: PatchSettings['urgentBases'] =
    running === null ? undefined : (bases) => mostUsedFirst(bases, channel, running).slice(0, 1)
  const packs = []
  const needs = new Map(
    all.flatMap(({ required }) => (required ? [[required.version, required]] : []))
  )
  for (const need of needs.values()) await warnOfOlderNodes(context, session, channel, need)
  for (const tree of all) {
    const { file } = await finishPack(context, publisher, tree, {
      ...patches,
      findTrees,
      urgentBases,
      mayBeBase: sameAppFilter(context, session, channel, tree.otaJson)
    })
    packs.push({ file, otaJson: tree.otaJson })
  }
  return packs
}

interface Packing {
  readonly publisher: PublisherContext
  readonly settings: ChannelSettings
  readonly patches: PatchSettings
}

function buildsOf(trees: readonly ScannedFolder[], name: string): readonly OwnBuild[] {
  return trees.map(({ file: { folder, artifact }, exclude }) => ({
    folder,
    name,
    platform: artifact.platform,
    exclude
  }))
}

/** Refuses a pre-release before the files are packed. Packing reports an invalid `ota.json`. */
async function checkLabel(
  publisher: PublisherContext,
  { channel, label }: ReleaseSettings & { readonly channel: string },
  tree: { readonly folder: string; readonly label?: string | null }
): Promise<void> {
  const otaJson = await orNull(() => readOtaJson(publisher, tree.folder))
  if (label === null && otaJson === null) return
  const { version } = await new AppFolder(publisher.disk, tree.folder).packageJson()
  const chosen = label ?? (otaJson?.version || tree.label || null)
  refusePreRelease(channel, chosen ?? version ?? '', { isSemver: chosen === null })
}

async function resume(
  context: CommandContext,
  publisher: PublisherContext,
  settings: ReleaseSettings,
  pending: PendingRelease & { readonly finish?: (session: PeerSession) => Promise<unknown> }
): Promise<CommandResult> {
  const { finish, ...stored } = pending
  const { trustState } = await requireAuthority(publisher)
  if (!hasSameOrder(trustState, { body: releaseOf(pending.draft) }, settings)) {
    throw new OtaError(
      'USAGE',
      `--now, --supersedes, --fixes and --floor cannot change the drafted ${draftName(pending.draft)}`,
      {
        hint: 'pass them with the folder and without signatures, which starts a new release'
      }
    )
  }
  const { own } = await readAnswers(publisher, context.args.slice(1), pending.draft, [])
  const draft = withEntries(pending.draft, [...pending.draft.statement.entries, ...own])
  return await publishRelease(context, publisher, 'request', (session) =>
    Promise.resolve({ ...stored, draft, ...(finish && { prepare: () => finish(session) }) })
  )
}

/** Also accepts the id of a published release. Returns null for a folder, an archive or an executable. */
async function tryReadRequest(publisher: PublisherContext, path: string): Promise<Draft | null> {
  const { disk } = publisher
  const stat = await disk.stat(path)
  if (stat === null && /^[a-z0-9]{8,52}$/.test(path)) {
    const { trustState } = await requireAuthority(publisher)
    const [named, other] = storedReleases(trustState).filter(({ id }) => toZ32(id).startsWith(path))
    if (named !== undefined && other === undefined) return draftFromStatement(named.statement)
  }
  if (stat?.type !== 'file' || stat.size > MIB) return null
  try {
    return await readRequest(disk, path)
  } catch (error) {
    if (!isOtaError(error) || error.code === 'WRONG_TYPE' || path.endsWith('.req')) throw error
    return null
  }
}

/** Finds the draft that a signature file answers, and checks that the folder still matches it. */
async function findAnswered(
  publisher: PublisherContext,
  path: string,
  { file }: ScannedFolder
): Promise<PendingRelease> {
  const { statement: id } = decodeAnswer(await readFileOfKind(publisher.disk, 'answer', path))
  const { trustState } = await requireAuthority(publisher)
  const published = trustState.releases.find((known) => equal(known.id, id))
  const pending =
    published === undefined
      ? await findPending(publisher, id)
      : asPending(draftFromStatement(published.statement))
  if (pending === null) {
    throw new OtaError(
      'BAD_SIGNATURE',
      `${path} signs ${toShortZ32(id)}, which is not pending in this home`,
      {
        hint: 'name its request instead of the folder: ota-publish release REQ SIG...'
      }
    )
  }
  const { artifacts } = releaseOf(pending.draft)
  if (artifacts.some(({ treeDigest }) => equal(treeDigest, file.artifact.treeDigest)))
    return pending
  throw new OtaError(
    'HASH_MISMATCH',
    `${file.folder} differs from the signed ${draftName(pending.draft)}`,
    {
      hint: 'restore its files, or start a new release without the signatures'
    }
  )
}

async function scanInput(
  context: CommandContext,
  publisher: PublisherContext,
  { folder, platform }: InputTree,
  channel: string
): Promise<ScannedFolder> {
  const { flags, args, out } = context
  // Requests and signatures saved inside the folder must not change the tree they are about.
  const request = flags.text('output')?.replace(/\.req$/, '') ?? `${channel}-[0-9]*`
  const own = [`${request}.req`, `${request}.*.sig`, ...args.slice(1)]
    .map((path) => relative(folder, path))
    .filter((path) => !path.startsWith('..') && !isAbsolute(path))
    .map((path) => `/${path.replaceAll(sep, '/')}`)
  const exclude = [...flags.list('exclude'), ...own]
  const input = { folder, platform, exclude, checksNodes: true, isCompared: true }
  const scanned = await scanFolder(context, publisher, input)
  noteExcluded(out, scanned.excluded)
  return scanned
}
