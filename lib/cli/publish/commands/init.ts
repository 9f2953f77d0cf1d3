/**
 * `ota-publish init`: creates a network by drafting its first trust, the signed list of keys and their roles.
 * A sole signer also gets a key, signs at once and normally gets an invite, whose slots each admit one node.
 * Several signers supply cards (public keys) and get a request file to sign. An enroller issues invites.
 */

import { feedKey } from '../../../core/artifact/core-hasher.ts'
import { DelegatingError, OtaError } from '../../../core/base/errors.ts'
import { shellQuote } from '../../../core/base/shell.ts'
import { DAY } from '../../../core/base/units.ts'
import { isPrivate } from '../../../core/records/authority/privacy.ts'
import type { Trust } from '../../../core/records/authority/trust.ts'
import { name as nameCodec } from '../../../core/records/codec/primitives.ts'
import type { Card } from '../../../core/records/signer-exchange.ts'
import type { PublisherContext } from '../../../publisher/context.ts'
import {
  describeMissingFeeds,
  draftInitialTrust,
  explainTrust,
  trustWarnings,
  type Builder,
  type InitialTrustOptions
} from '../../../publisher/drafts/initial-trust.ts'
import type { Draft } from '../../../publisher/drafts/request.ts'
import { signDraft } from '../../../publisher/drafts/sign.ts'
import { readCard } from '../../../publisher/keys/card.ts'
import {
  createKey,
  externalReaderKey,
  listKeys,
  unlockKey,
  wipeKey,
  type SigningKey
} from '../../../publisher/keys/key-store.ts'
import {
  addressesForInvite,
  advertisedAddress,
  resolveSettings,
  saveSettings,
  settingsPath
} from '../../../publisher/network/settings.ts'
import { refuseOtherNetwork, requireAuthority } from '../../../publisher/trust-store.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { checkText, createPublisherContext, writeRequest, wroteMessage } from '../io.ts'
import { readAddressFlags } from '../network-options.ts'
import { keyMemory, newPassphrase } from '../open-key.ts'
import { openRoleKey } from '../signing-helpers.ts'
import { issueInvites } from './invite.ts'

const givenUp = 'automatic halts, quick rollouts and node names'

/** Says which kind of network a first trust creates, and whose reports count in it. */
function networkKindLines(trust: Trust): readonly string[] {
  if (trust.membership === 'open') {
    return [
      'this network is open: anyone with the join string can run a node, and every node counts in a rollout',
      `anyone can forge reports, so --open gives up ${givenUp}; any stranger can block a release until the signers widen it`,
      'a public network, with --enroller CARD or --solo --slots N instead, keeps all of those, and anyone can still follow it'
    ]
  }
  if (isPrivate(trust)) {
    return [
      'this network is private: only members, the nodes with an invite, can read its releases and count in a rollout',
      ...(trust.access === 'any'
        ? ["anyone can connect to it, and read release notes and nodes' statuses"]
        : [])
    ]
  }
  if (trust.access === 'members') {
    return [
      'this network admits only members, the nodes with an invite; its releases are not encrypted'
    ]
  }
  return [
    'this network is public: anyone with the join string can follow it and read its releases',
    'only members, the nodes with an invite, count in a rollout; followers can neither block nor advance one',
    `--open would count every node, but gives up ${givenUp}`
  ]
}

const MEMBERS_MAX = 64
/** Flags that cannot be combined with `--solo`. */
const MULTI_SIGNER_FLAGS =
  'card root release brake beacon draw builder attest enroller output'.split(' ')
const EXPIRES_MS = 365 * DAY
const SLOTS_MAX = 65_535

/** Without any flag about signers, there is one signer. */
function isSolo({ flags }: CommandContext): boolean {
  return flags.has('solo') || !MULTI_SIGNER_FLAGS.some((name) => flags.has(name))
}

/** Without flags, a network is private and gets an invite. An explicit `--solo` implies neither. */
function hasUsualDefaults(context: CommandContext): boolean {
  return isSolo(context) && !context.flags.has('solo') && !context.flags.has('open')
}

function isPrivateAsked(context: CommandContext): boolean {
  return context.flags.has('private') || hasUsualDefaults(context)
}

export async function init(context: CommandContext): Promise<CommandResult> {
  advertisedAddress(readAddressFlags(context))
  checkText('--name', nameCodec, context.flags.text('name'))
  if (context.flags.has('private') && context.flags.has('open'))
    throw new OtaError('USAGE', '--open and --private are mutually exclusive')
  return isSolo(context) ? await initSolo(context) : await initMultiSigner(context)
}

async function initMultiSigner(context: CommandContext): Promise<CommandResult> {
  const { flags } = context
  const publisher = createPublisherContext(context)
  for (const name of ['key', 'passphrase-fd', 'sign-with', 'slots']) {
    if (flags.has(name)) throw new OtaError('USAGE', `--${name} is only for a single signer`)
  }
  const cards = await readCards(publisher, flags.list('card'))
  if (cards.length === 0) {
    throw new DelegatingError('USAGE', 'init needs a --card for every signer', {
      hint: 'each signer runs: ota-publish keys new --label NAME; a single signer needs only --name',
      forOthers: ['keys new']
    })
  }
  const draft = draftTrust(context, publisher, {
    cards,
    enrollers: await readCards(publisher, flags.list('enroller')),
    beacons: await readCards(publisher, flags.list('beacon')),
    drawSigners: await readCards(publisher, flags.list('draw')),
    builders: await readBuilders(publisher, flags.list('builder'))
  })
  const path = flags.text('output') ?? 't1.req'
  await writeRequest(context, publisher, path, draft)
  const data = reportTrust(context, draft)
  const missing = draft.body.tag === 'trust' ? describeMissingFeeds(draft.body.trust, cards) : null
  if (missing !== null) context.out.note(missing)
  await saveAddressFlags(context, publisher)
  const next = `every listed key must sign: ota-publish sign ${shellQuote(path)}`
  context.out.note(`${wroteMessage(context, path)}: ${next}`, ['sign'])
  return { data: { ...data, request: path } }
}

/** Creates, signs and commits a trust with one key in every role. */
async function initSolo(context: CommandContext): Promise<CommandResult> {
  const { flags, out } = context
  for (const name of MULTI_SIGNER_FLAGS) {
    if (flags.has(name)) throw new OtaError('USAGE', `--solo and --${name} are mutually exclusive`)
  }
  const publisher = createPublisherContext(context)
  // Fail before prompting for a passphrase.
  await refuseOtherNetwork(publisher, null)
  const invite = await plannedInvite(context, publisher)
  out.warn('one key in every role: its holder has full control, and losing it ends all updates')
  const key = await soloKey(context, publisher)
  try {
    const { label, drawRoot, feed } = key
    const reader =
      isPrivateAsked(context) && !context.dryRun ? await externalReaderKey(key) : undefined
    const card: Card = {
      label,
      key: key.key,
      feed,
      draw: { root: drawRoot, first: 0 },
      ...(reader && { reader }),
      signature: new Uint8Array(64)
    }
    const enrollers = flags.has('open') ? [] : [card]
    const emptyRoles = { beacons: [], drawSigners: [], builders: [] }
    const draft = draftTrust(context, publisher, { cards: [card], enrollers, ...emptyRoles })
    reportTrust(context, draft)
    if (context.dryRun) return { data: { trust: draft.id } }
    const entry = await signDraft(publisher, draft, { key, trust: null })
    const { commitDraft } = await import('../commit-draft.ts')
    await saveAddressFlags(context, publisher)
    const commit = {
      draft,
      entries: [entry],
      requestName: 'the first trust',
      wait: 'alone'
    } as const
    const result = await commitDraft(context, publisher, commit)
    out.note(`back up ${publisher.paths.keys} and the passphrase: nothing can replace this key`)
    if (invite !== null) await writeFirstInvite(context, publisher, key, invite)
    else if (isPrivateAsked(context)) {
      const { writeKeyRecord } = await import('../../../publisher/private/key-record.ts')
      await writeKeyRecord(publisher, await requireAuthority(publisher), key, {})
    }
    return result
  } finally {
    wipeKey(key)
  }
}

async function saveAddressFlags(
  context: CommandContext,
  publisher: PublisherContext
): Promise<void> {
  if (context.dryRun || !(await saveSettings(publisher, readAddressFlags(context)))) return
  context.out.note(`saved the network settings in ${settingsPath(publisher)}`)
}

interface FirstInvite {
  readonly slots: number
  readonly path: string
}

async function plannedInvite(
  context: CommandContext,
  { disk }: PublisherContext
): Promise<FirstInvite | null> {
  const { flags } = context
  const slots = flags.count('slots', 1, SLOTS_MAX) ?? (hasUsualDefaults(context) ? SLOTS_MAX : null)
  const path = `${flags.required('name')}.invite`
  if (slots === null) return null
  if (flags.has('open')) throw new OtaError('USAGE', '--open and --slots are mutually exclusive')
  if ((await disk.stat(path)) === null) return { slots, path }
  throw new OtaError('USAGE', `${path} already exists`, {
    hint: 'move it, or choose another --name'
  })
}

async function writeFirstInvite(
  context: CommandContext,
  publisher: PublisherContext,
  key: SigningKey,
  { slots, path }: FirstInvite
): Promise<void> {
  const addresses = await addressesForInvite(publisher, await resolveSettings(publisher, {}, null))
  const options = { slots, labels: [], notAfterMs: 0, nowMs: publisher.clock.wallMs(), addresses }
  const authority = await requireAuthority(publisher)
  await issueInvites(context, publisher, [path], { key, formerReaders: [], options, authority })
  context.out.note(`move ${path} to your secret store`)
  context.out.note(
    `next: ota-publish release DIR, and on each node: ota-node setup ${shellQuote(path)}`
  )
}

async function soloKey(context: CommandContext, publisher: PublisherContext): Promise<SigningKey> {
  const requested = context.flags.text('key')
  const keys = await listKeys(publisher)
  if (requested === null && keys.length > 1) {
    throw new OtaError('USAGE', `found ${keys.length} local keys`, {
      hint: 'select one with --key LABEL'
    })
  }
  const label = requested ?? keys[0]?.label ?? 'me'
  const existing = keys.find((key) => key.label === label)
  if (existing === undefined) return await newSoloKey(context, publisher, label)
  if (isPrivateAsked(context) && context.flags.has('sign-with') && !existing.isExternal)
    throw new OtaError('USAGE', `key "${label}" decrypts with its passphrase: omit --sign-with`)
  return await openRoleKey(context, publisher, existing)
}

async function newSoloKey(
  context: CommandContext,
  publisher: PublisherContext,
  label: string
): Promise<SigningKey> {
  if (context.flags.has('sign-with')) {
    throw new OtaError('USAGE', `no key "${label}" to use with --sign-with`, {
      hint: 'create it first: ota-publish keys new --label L --sign-with CMD --public KEY'
    })
  }
  if (context.dryRun) throw new OtaError('USAGE', `--dry-run cannot create key "${label}"`)
  const passphrase = await newPassphrase(context, label)
  try {
    const memory = keyMemory(context)
    await createKey(publisher, { label, passphrase, memory, feedKeyOf: feedKey, external: null })
    return await unlockKey(publisher, label, passphrase)
  } finally {
    passphrase.fill(0)
  }
}

type Signers = Pick<
  InitialTrustOptions,
  'cards' | 'enrollers' | 'beacons' | 'drawSigners' | 'builders'
>

function draftTrust(context: CommandContext, publisher: PublisherContext, signers: Signers): Draft {
  const { flags } = context
  const isOpen = flags.has('open')
  if (isOpen && signers.enrollers.length > 0) {
    throw new OtaError('USAGE', '--open and --enroller are mutually exclusive', {
      hint: 'an open network does not use invites'
    })
  }
  if (!isOpen && signers.enrollers.length === 0) {
    throw new OtaError('USAGE', 'no enroller is specified', {
      hint: 'give --enroller CARD for the signer who invites members; anyone can still follow the network'
    })
  }
  return draftInitialTrust({
    ...signers,
    name: flags.required('name'),
    root: flags.count('root', 1, MEMBERS_MAX),
    release: flags.count('release', 1, MEMBERS_MAX),
    brake: flags.count('brake', 1, MEMBERS_MAX),
    attest: flags.count('attest', 0, MEMBERS_MAX),
    membership: isOpen ? 'open' : 'enrolled',
    access:
      flags.choice('access', ['any', 'members']) ?? (isPrivateAsked(context) ? 'members' : 'any'),
    isPrivate: isPrivateAsked(context),
    expiresMs: flags.duration('expires') ?? EXPIRES_MS,
    allowSplit: flags.has('allow-split'),
    nowMs: publisher.clock.wallMs()
  })
}

function reportTrust(context: CommandContext, draft: Draft) {
  const { body, id } = draft
  if (body.tag !== 'trust') return null
  const lines = explainTrust(body.trust)
  const data = { network: id, trust: id, name: body.trust.name, text: lines.join('; ') }
  // A sole signer has been warned already.
  context.out.result('init', data, isSolo(context) ? null : lines)
  for (const line of networkKindLines(body.trust)) context.out.note(line)
  if (!isSolo(context)) for (const warning of trustWarnings(body.trust)) context.out.warn(warning)
  return data
}

async function readCards(publisher: PublisherContext, paths: readonly string[]): Promise<Card[]> {
  const cards: Card[] = []
  for (const path of paths) cards.push(await readCard(publisher, path))
  return cards
}

/** Parses `ORG=CARD` arguments: each builder attests for an organisation. */
async function readBuilders(
  publisher: PublisherContext,
  texts: readonly string[]
): Promise<readonly Builder[]> {
  const builders: Builder[] = []
  for (const text of texts) {
    const at = text.indexOf('=')
    const organisation = text.slice(0, at)
    if (at < 1 || at === text.length - 1) {
      throw new OtaError('USAGE', `--builder ${text}: expected ORG=CARD`)
    }
    builders.push({ organisation, card: await readCard(publisher, text.slice(at + 1)) })
  }
  return builders
}
