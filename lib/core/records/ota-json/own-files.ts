/** What `ota.json` says about an app's own files, which two versions must not write at the same time. */
import { namesStateFolder } from './editor-forms.ts'
import { commandsWithPlaceholders, envValues } from './hook-commands.ts'
import type { OtaJson } from './types.ts'

/** Why a handover is exclusive although the author has not chosen that. */
export type OwnFiles =
  | { readonly kind: 'state-folder' | 'persist' | 'volumes' }
  /** A node has seen the file. `path` is relative to its home, or absolute. */
  | { readonly kind: 'written'; readonly path: string; readonly isLocked?: boolean }

/** `watched`: each node goes by the files that it finds, and expects data at `dataPaths`. */
type HandoverChoice =
  | { readonly tag: 'chosen' }
  | { readonly tag: 'exclusive'; readonly ownFiles: OwnFiles }
  | { readonly tag: 'watched'; readonly dataPaths: readonly string[] }

/** `volumes` are those of an image. */
export function handoverChoice(ota: OtaJson, volumes: readonly string[] = []): HandoverChoice {
  const { handover, level, persist, state } = ota
  // An author who declares no state has not agreed to share the image's volumes.
  const isUnaware = handover.class === 'overlap' && state.class === 'none' && volumes.length > 0
  if (state.shared || !(handover.isDefault === true || isUnaware)) return { tag: 'chosen' }
  if (handover.class === 'overlap') return { tag: 'watched', dataPaths: volumes }
  const dataPaths = [...(persist?.folders ?? []), ...(persist?.files ?? []), ...volumes]
  const texts = [...commandsWithPlaceholders(ota).flat(), ...envValues(ota)]
  const isLocated = dataPaths.length > 0 || texts.some(namesStateFolder)
  const canOverlap =
    (level > 0 || handover.proxy !== 'off') && ['none', 'external'].includes(state.class)
  if (isLocated && canOverlap) return { tag: 'watched', dataPaths }
  const kind = volumes.length > 0 ? 'volumes' : persist ? 'persist' : 'state-folder'
  return { tag: 'exclusive', ownFiles: { kind } }
}

const stopsFirst = 'the old version stops before the new one starts'
export const pauseForCopy = `${stopsFirst}, because its data changes too often to be copied`

export function describeOwnFiles(files: OwnFiles): string {
  const reasons = {
    'state-folder': 'the app uses its state folder',
    persist: 'the app has persistent paths',
    volumes: 'the image has volumes'
  }
  const reason =
    files.kind === 'written'
      ? `the app has ${files.isLocked ? 'locked' : 'written'} ${files.path}`
      : reasons[files.kind]
  return `${stopsFirst}, because ${reason}`
}

/** For a review, before any node has looked. Null if the author has chosen, or names no place for data. */
export function describeHandover(ota: OtaJson, volumes: readonly string[]): string | null {
  const choice = handoverChoice(ota, volumes)
  if (choice.tag !== 'watched')
    return choice.tag === 'chosen' ? null : describeOwnFiles(choice.ownFiles)
  const { sharedFolders = [] } = ota.handover
  const namesState = [...ota.start, ...ota.env.values()].some(namesStateFolder)
  if (!namesState && choice.dataPaths.length + sharedFolders.length === 0) return null
  const shareable = ['SQLite databases', ...sharedFolders].join(' or ')
  return `the versions overlap if all data is in ${shareable}; otherwise the old one stops first`
}
