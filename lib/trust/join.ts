import type { Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { Checkpoint } from './belief/chain.ts'
import { fromName, toName } from './names.ts'

/** What a node must be told: the network, and a trust below which it never goes. */
export interface Join {
  readonly network: Bytes
  readonly checkpoint: Checkpoint | null
}

/** `network@version:trustId`, or the bare network id without a checkpoint. */
export function formatJoin(network: Bytes, checkpoint: Checkpoint | null = null): string {
  if (checkpoint === null) return toName(network)
  return `${toName(network)}@${checkpoint.version}:${toName(checkpoint.id)}`
}

/** Reads a join string, also one that was broken into lines; throws `USAGE` for any other text. */
export function parseJoin(text: string): Join {
  const form = /^([a-z0-9]{52})(?:@([1-9][0-9]{0,15}):([a-z0-9]{52}))?$/
  const [whole, network = '', version, id = ''] = form.exec(text.replaceAll(/\s/g, '')) ?? []
  if (whole === undefined || !Number.isSafeInteger(Number(version ?? 1))) {
    throw new OtaError('USAGE', `"${text}" is not a join string`, {
      hint: 'it reads NETWORK or NETWORK@VERSION:TRUSTID, as ota-publish join prints it'
    })
  }
  const checkpoint = version === undefined ? null : { version: Number(version), id: fromName(id) }
  return { network: fromName(network), checkpoint }
}
