/** Resolves the folder, archive, program or image that a command names to the folders to pack. */
import { resolve } from 'node:path'
import { escapeText } from '../../core/base/format-text.ts'
import { unpackFiles, unpackInput } from '../../host/builder/unpack-input.ts'
import type { PublisherContext } from '../../publisher/context.ts'
import { stageImage, type ImageRequest, type ImageTree } from '../../publisher/image/input.ts'
import type { AllowedSecrets } from '../../publisher/operations/check-contents.ts'
import type { CommandContext } from '../shared/program.ts'

export interface InputTree extends Omit<ImageTree, 'platform'> {
  /** Null if neither the user nor an image names it. */
  readonly platform: string | null
}

export type InputTrees = readonly [InputTree, ...InputTree[]]

interface Input extends Omit<ImageRequest, 'changes'> {
  /** Runs before an input that is not an image is unpacked. */
  readonly beforeUnpack?: () => Promise<void>
}

/** Only an image gives several, one for each platform. Adds any `--signatures` files. */
export async function resolveTrees(
  context: CommandContext,
  publisher: PublisherContext,
  { beforeUnpack, ...request }: Input
): Promise<InputTrees> {
  const { flags } = context
  const changes = ['exclude', 'signatures']
    .filter((name) => flags.has(name))
    .map((name) => `--${name}`)
  const [first, ...others] = (await stageImage(context, publisher, { ...request, changes })) ?? []
  if (first !== undefined) return [first, ...others]
  await beforeUnpack?.()
  const folder = await resolveFolder(context, publisher, request.input)
  return [{ folder, platform: request.platform, label: null, dropped: {} }]
}

export function allowedSecrets({ flags }: CommandContext): AllowedSecrets {
  return flags.has('allow-secrets') || flags.list('allow-secret')
}

export const allowSecretsHint = 'pass --allow-secret PATH or --allow-secrets'

async function resolveFolder(
  { flags, out }: CommandContext,
  { disk, paths }: PublisherContext,
  path: string
): Promise<string> {
  const tree = await unpackInput(disk, resolve(path), paths.laid)
  const signatures = flags.text('signatures')
  if (signatures === null) return tree
  const { addSignatures } = await import('../../host/builder/signatures.ts')
  const stages = { tree, signatures: await unpackFiles(disk, resolve(signatures), paths.laid) }
  const { folder, added } = await addSignatures(disk, stages, paths.laid)
  out.note(`added signature files: ${added.map(escapeText).join(', ')}`)
  return folder
}
