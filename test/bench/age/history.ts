/** Signs years of releases, revocations and memberships in one process, with the product's modules. */
import { alloc, fromText, type Bytes } from '../../../lib/core/base/bytes.ts'
import type { Authority } from '../../../lib/core/authority/authority.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import {
  inServiceExtension,
  inServiceTag
} from '../../../lib/core/records/authority/release-extensions.ts'
import { encodeEntry } from '../../../lib/core/records/authority/signature-entries.ts'
import { encodeStatement } from '../../../lib/core/records/authority/statement.ts'
import { decodeInviteFile } from '../../../lib/core/records/signer-exchange.ts'
import { claimSlot } from '../../../lib/core/trust/invites.ts'
import { keyPairFromSeed } from '../../../lib/core/trust/keys.ts'
import { admittedReleases } from '../../../lib/core/trust/state/release-order.ts'
import { readLineFile } from '../../../lib/core/trust/z32-file.ts'
import { EvidenceStore } from '../../../lib/net/replica/evidence-store.ts'
import type { PersistedRecord } from '../../../lib/core/evidence/roles/types.ts'
import type { PublisherContext } from '../../../lib/publisher/context.ts'
import { makeInvite, writeInvite } from '../../../lib/publisher/drafts/invite.ts'
import { draftMergedRevokes } from '../../../lib/publisher/drafts/merge-revokes.ts'
import { createDraft, type Draft } from '../../../lib/publisher/drafts/request.ts'
import { draftRevoke } from '../../../lib/publisher/drafts/revoke.ts'
import { unlockKey, type SigningKey } from '../../../lib/publisher/keys/key-store.ts'
import { journalSignature, signingSlots } from '../../../lib/publisher/keys/signing-journal.ts'
import { withPeer } from '../../../lib/publisher/network/peer-session.ts'
import type { PublisherPeer } from '../../../lib/publisher/network/publisher-peer.ts'
import { openContext } from '../../../lib/publisher/open-context.ts'
import { writeKeyRecord } from '../../../lib/publisher/private/key-record.ts'
import { requireAuthority } from '../../../lib/publisher/trust-store.ts'
import { passphrase, type Lab } from './lab.ts'

const releasesPerStep = 64
/** Departed servers leave the first slots to those that are measured. */
const firstDepartedSlot = 100

type Folder = Pick<Lab, 'path'>

interface Signer {
  readonly publisher: PublisherContext
  readonly authority: Authority
  readonly peer: PublisherPeer
  readonly key: SigningKey
}

/** Repeats the newest release, and in between revokes machines that have an invite of their own. */
export async function addStatements(lab: Folder, releases: number, revoked: number): Promise<void> {
  const publisher = openContext(lab.path('publisher'), {})
  const authority = await requireAuthority(publisher)
  const key = await unlockKey(publisher, 'me', fromText(passphrase))
  const out = { progress: noop, note: noop, detail: noop, warn: noop, id: String }
  const operation = { signal: new AbortController().signal, timeoutMs: null, out }
  const steps = Math.ceil(releases / releasesPerStep)
  const share = (total: number, step: number): number =>
    Math.floor((total * (step + 1)) / steps) - Math.floor((total * step) / steps)
  await withPeer(operation, { publisher, authority, network: null }, async (peer) => {
    const signer = { publisher, authority, peer, key }
    for (let step = 0; step < steps; step++) {
      await repeatRelease(signer, share(releases, step))
      if (share(revoked, step) > 0) await revokeMachines(lab, signer, share(revoked, step))
    }
  })
}

/** Each release names the one before it as being in service. */
async function repeatRelease(signer: Signer, count: number): Promise<void> {
  const { trustState } = signer.authority
  const [newest] = admittedReleases(trustState, 'stable')
  if (newest === undefined) throw new Error('there is no release to repeat')
  let { id, body } = newest
  const drafts = Array.from({ length: count }, () => {
    const inService = inServiceExtension({ completed: [id], halted: [] })
    const ext = [...body.ext.filter(({ tag }) => tag !== inServiceTag), ...inService]
    body = { ...body, seq: body.seq + 1, head: { ...body.head, issuedMs: Date.now() }, ext }
    const draft = createDraft(trustState.network, { tag: 'release', release: body })
    id = draft.id
    return draft
  })
  const slots = drafts.flatMap((draft) => signingSlots(draft.network, draft.body))
  await journalSignature(signer.publisher, signer.key.label, { id, slots })
  await commit(signer, drafts)
}

async function revokeMachines(lab: Folder, signer: Signer, count: number): Promise<void> {
  const { publisher, authority, key } = signer
  const options = { slots: 1, labels: [], notAfterMs: 0, nowMs: Date.now() }
  const added = []
  for (let index = 0; index < count; index++) {
    const file = await makeInvite(publisher, authority.trustState, { key, options })
    await writeInvite(publisher, lab.path('gone.invite'), file)
    await publisher.disk.remove(lab.path('gone.invite'))
    added.push(decodeInviteFile(file))
  }
  await writeKeyRecord(publisher, authority, key, { added })
  const revoked = added.map(({ invite: { invite } }) => ({ invite, slots: [] }))
  await writeKeyRecord(publisher, authority, key, { revoked })
  const revokes = revoked.map((target) => draftRevoke(authority.trustState, target, Date.now()))
  await commit(signer, revokes)
  await commit(signer, draftMergedRevokes(authority.trustState, key.key, { nowMs: Date.now() }))
}

async function commit({ authority, peer, key }: Signer, drafts: readonly Draft[]): Promise<void> {
  const signed: Bytes[] = []
  for (const { statement } of drafts) {
    const signature = await key.sign(statement.canonical)
    const entries = [encodeEntry({ key: key.key, signature, proof: null })]
    signed.push(encodeStatement({ ...statement, entries }))
  }
  const verdicts = await Promise.all(signed.map((bytes) => authority.intake(bytes, 'commit')))
  if (verdicts.some(({ tag }) => tag !== 'admitted')) throw new Error('a statement was refused')
  for (const bytes of signed) {
    if ((await peer.append(bytes, 0)) !== 1) throw new Error('the feed is closed')
  }
}

/** Writes an evidence file from which a node reads the memberships, as if it had heard them all. */
export async function writeDeparted(lab: Lab, path: string, count: number): Promise<void> {
  const { disk, random } = openContext(lab.path('publisher'), {})
  const file = decodeInviteFile(await readLineFile(disk, lab.path('bench.invite')))
  let records: readonly PersistedRecord[] = []
  const pool = { durable: () => records, restore: noop }
  const store = await EvidenceStore.open(disk, noop, { path, pool, nowMs: 0 })
  records = Array.from({ length: count }, (_, index) => {
    const pair = keyPairFromSeed(random.fill(alloc(32)))
    const claim = { pair, slot: firstDepartedSlot + index, nowMs: Date.now() }
    return { wire: claimSlot(file, random, claim), receivedMs: 0 }
  })
  await store.close()
}
