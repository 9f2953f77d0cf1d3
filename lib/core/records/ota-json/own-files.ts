/** Tells whether an app has files of its own, which two versions must not write at the same time. */
import { namesStateFolder } from './editor-forms.ts'
import { commandsWithPlaceholders, envValues } from './hook-commands.ts'
import type { OtaJson } from './types.ts'

/** Why a handover is exclusive although the author has not chosen that. */
export type OwnFiles =
  | { readonly kind: 'state-folder' | 'persist' | 'volumes' }
  /** A node has seen the write. `path` is relative to its home. */
  | { readonly kind: 'written'; readonly path: string }

/** What a release has besides its `ota.json`. */
interface Additions {
  readonly volumes?: readonly string[]
  /** The words of an operator's command, and the values of the node's variables. */
  readonly settings?: readonly string[]
}

/** Null if the author has chosen the handover, or if nothing declares such files. */
export function declaredFiles(
  ota: OtaJson,
  { volumes = [], settings = [] }: Additions = {}
): OwnFiles | null {
  const { class: kind, isDefault = false } = ota.handover
  if (ota.state.shared) return null
  // An author who declares no state has not agreed to share the image's volumes.
  const isUnaware = kind === 'overlap' && ota.state.class === 'none'
  if (volumes.length > 0 && (isDefault || isUnaware)) return { kind: 'volumes' }
  if (!isDefault) return null
  const texts = [...commandsWithPlaceholders(ota).flat(), ...envValues(ota), ...settings]
  if (texts.some(namesStateFolder)) return { kind: 'state-folder' }
  return kind === 'exclusive' ? { kind: ota.persist ? 'persist' : 'state-folder' } : null
}

export function describeOwnFiles(files: OwnFiles): string {
  const reasons = {
    'state-folder': 'the app uses its state folder',
    persist: 'the app has persistent paths',
    volumes: 'the image has volumes'
  }
  const reason =
    files.kind === 'written' ? `the app has written ${files.path}` : reasons[files.kind]
  return `the old version stops before the new one starts, because ${reason}`
}
