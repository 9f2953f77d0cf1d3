import type { Bytes } from '../../../core/base/bytes.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import type { Release } from '../../../core/records/authority/release.ts'
import type { Output } from '../../shared/output.ts'

/** Identifies a release in one line. */
export function headLine(out: Output, id: Bytes, release: Release): string {
  return [
    `release ${out.id(id)}`,
    `channel ${release.channel}`,
    `epoch ${release.epoch} seq ${release.seq}`,
    `label "${escapeText(release.label)}"`,
    `kind ${release.kind}`,
    `trust ${release.head.trustVersion}`
  ].join('  ')
}
