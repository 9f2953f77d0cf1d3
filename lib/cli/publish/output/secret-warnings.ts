import type { SuspectedSecret } from '../../../publisher/secrets.ts'
import type { Output } from '../../shared/output.ts'
import { escapeText } from '../../../core/base/format-text.ts'

const shownMax = 20

/** Call it after the result is printed, so that the warning is the last thing on the screen. */
export function warnOfSecrets(out: Output, secrets: readonly SuspectedSecret[]): void {
  if (secrets.length === 0) return
  const lines = secrets.map(({ path, kind }) => `${escapeText(path)} (${kind})`)
  out.warn(
    [
      'POSSIBLE SECRETS in this release. Every node, seed and mirror can read them:',
      ...shorten(out, [...new Set(lines)]).map((line) => `  ! ${line}`),
      'Leave them out with .otaignore or --exclude and pack again. Nodes take secrets from [app] envFile.'
    ].join('\n')
  )
}

export function noteExcluded(out: Output, paths: readonly string[]): void {
  if (paths.length > 0) out.note(`excluded ${shorten(out, paths.map(escapeText)).join(', ')}`)
}

function shorten(out: Output, items: readonly string[]): readonly string[] {
  if (out.options.long || items.length <= shownMax) return items
  return [...items.slice(0, shownMax), `and ${items.length - shownMax} more: --long lists them`]
}
