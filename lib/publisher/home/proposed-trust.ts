/** Remembers the last trust that this home drafted, so that a renewal does not take its number. */
import { fromText, toText } from '../../core/base/bytes.ts'
import { orNull } from '../../core/base/errors.ts'
import * as json from '../../core/records/json-format.ts'
import type { PublisherContext } from '../context.ts'

const format = json.struct({ version: json.count, expiresMs: json.number })
type ProposedTrust = json.Infer<typeof format>

const pathOf = ({ paths }: PublisherContext): string => `${paths.home}/proposed-trust.json`

export async function saveProposedTrust(
  publisher: PublisherContext,
  { version, expiresMs }: ProposedTrust
): Promise<void> {
  const text = json.stringify(format, { version, expiresMs })
  await publisher.disk.writeDurable(pathOf(publisher), fromText(text))
}

/** The number of a drafted trust that can still succeed trust `current`, or null. */
export async function openTrustProposal(
  publisher: PublisherContext,
  current: number
): Promise<number | null> {
  const path = pathOf(publisher)
  const bytes = await publisher.disk.read(path)
  const proposed = bytes && orNull(() => json.parse(format, toText(bytes), path))
  if (proposed === null || proposed.expiresMs <= publisher.clock.wallMs()) return null
  return proposed.version > current ? proposed.version : null
}
