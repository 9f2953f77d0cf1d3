/** Turns a drafted release into one whose cores are encrypted. */
import { byteProgress, counted, type ByteProgress } from '../pack/pack-work.ts'
import { CoreHasher } from '../../core/artifact/core-hasher.ts'
import { alloc, equal, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import {
  envelopeExtension,
  privacySince,
  privateCoresMax,
  releaseCores
} from '../../core/records/authority/privacy.ts'
import {
  decodeRelease,
  encodeRelease,
  type Artifact,
  type CoreRef,
  type Release
} from '../../core/records/authority/release.ts'
import { coreCipher, cryptBlock } from '../../core/trust/private/core-cipher.ts'
import { sealEnvelope } from '../../core/trust/private/release-keys.ts'
import { wipe } from '../../core/trust/secretbox.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { PublisherContext, Operation } from '../context.ts'
import { withOldestVersion } from '../pack/older-nodes.ts'
import { withPackedBlocks } from '../pack/packed-blocks.ts'
import { cachedPatches } from '../home/patch-cache.ts'
import { sourceCore } from '../pack/source-core.ts'
import { saveCipher } from './cipher-cache.ts'
import { requireUsableRecord } from './usable-record.ts'
import { warnOfKeyRecord } from './record-warnings.ts'

/**
 * Draws a release key and replaces each core by its ciphertext, of which only the hash is computed
 * now. Throws `STALE_KEYS`, and `INCOMPLETE` if something was packed elsewhere.
 */
export async function encryptRelease(
  { dryRun, out }: Operation,
  publisher: PublisherContext,
  trustState: TrustState,
  drafted: Release
): Promise<Release> {
  const record = requireUsableRecord(trustState)
  await warnOfKeyRecord({ out }, publisher, trustState)
  // Encoding sorts the artifacts, and the envelope follows that order.
  const plain = decodeRelease(encodeRelease(drafted))
  const cores = releaseCores(plain)
  if (cores.length > privateCoresMax) {
    const text = `a private release has at most ${privateCoresMax} trees, patch sets and sources`
    throw new OtaError('OVER_LIMIT', text, { hint: 'use one channel for each group of platforms' })
  }
  const releaseKey = publisher.random.fill(alloc(32))
  try {
    const ext = [...plain.ext, envelopeExtension(sealEnvelope(record.group, releaseKey, cores))]
    const policy = withOldestVersion(plain.policy, [privacySince])
    // A dry run has stored no blocks, and signs nothing.
    if (dryRun) return { ...plain, policy, ext }
    const artifacts: Artifact[] = []
    for (const artifact of plain.artifacts) {
      const show = byteProgress(publisher, { out }, 'encrypting')
      show(0, artifact.tree.bytes)
      artifacts.push(await encryptArtifact(publisher, releaseKey, artifact, show))
    }
    if (plain.source === null) return { ...plain, artifacts, policy, ext }
    const bundle = (await sourceCore(publisher, plain.source)) ?? missing('the source is')
    const source = { ...plain.source, core: await encryptCore(publisher, releaseKey, bundle) }
    return { ...plain, artifacts, source, policy, ext }
  } finally {
    wipe(releaseKey)
  }
}

async function encryptArtifact(
  publisher: PublisherContext,
  releaseKey: Bytes,
  artifact: Artifact,
  onProgress: ByteProgress
): Promise<Artifact> {
  const tree = await withPackedBlocks(publisher, artifact, (blocks) =>
    encryptCore(publisher, releaseKey, {
      core: artifact.tree,
      blocks: () => counted(blocks(), artifact.tree.bytes, onProgress)
    })
  )
  if (artifact.patch === null) return { ...artifact, tree }
  const patches =
    (await cachedPatches(publisher, artifact.patch)) ??
    missing(`the patches for ${artifact.platform} are`)
  return { ...artifact, tree, patch: await encryptCore(publisher, releaseKey, patches) }
}

async function encryptCore(
  publisher: PublisherContext,
  releaseKey: Bytes,
  plain: { readonly core: CoreRef; readonly blocks: () => AsyncIterable<Bytes> }
): Promise<CoreRef> {
  const cipher = coreCipher(releaseKey, plain.core)
  const [input, output] = [new CoreHasher(), new CoreHasher()]
  let index = 0
  for await (const block of plain.blocks()) {
    input.push(block)
    output.push(cryptBlock(cipher, index++, block))
  }
  // Other blocks would be a second plaintext under this key, and no node could install them.
  if (!equal(input.core().key, plain.core.key))
    throw new OtaError('HASH_MISMATCH', 'the packed blocks have changed', { hint: 'pack again' })
  const core = output.core()
  await saveCipher(publisher, core, cipher)
  return core
}

function missing(subject: string): never {
  throw new OtaError('INCOMPLETE', `${subject} not on this machine`, {
    hint: 'a private release is encrypted when it is proposed: pack it here first'
  })
}
