/** The part of a run spec that says where the app keeps data. Its paths are those of the host. */
import { namesStateFolder } from '../../../core/records/ota-json/editor-forms.ts'
import type { OtaJson } from '../../../core/records/ota-json/types.ts'
import type { RunSpec } from './runspec-format.ts'
import { containerPaths, volumesFolder } from '../../../core/records/image/container-paths.ts'

/** `PATH_MAX` of Linux. */
const pathLengthMax = 4_096

/**
 * What may be a path in an argument or a variable: the whole text, the value of an option, and each
 * word of a list, URL or shell command. The state folder is written as `{state}`.
 */
export function pathsIn(text: string): readonly string[] {
  if (text.length > pathLengthMax || text.includes('\0')) return []
  const plain = text.replaceAll(/\$(?:OTA_STATE_DIR\b|\{OTA_STATE_DIR\})/g, '{state}')
  const words = plain.split(/[\s=:,;?'"]+/)
  return [...words, ...[plain, plain.replace(/^[^=/]*=/, '')].filter(isPathWithSpaces)]
    .filter((word) => word.includes('/') || word.includes('{state}'))
    .map((word) => word.replace(/^.*(?=\{state\})|^-\w(?=\/)/, ''))
}

function isPathWithSpaces(text: string): boolean {
  return text.startsWith('/') && text.includes(' ')
}

/** `settings` are the main process's arguments and the values of its variables. */
export function dataSettings(
  { image, handover: { sharedFolders = [] } }: OtaJson,
  dataPaths: readonly string[],
  settings: readonly string[]
): Pick<RunSpec, 'dataPaths' | 'sharedFolders'> {
  const onHost = (path: string): string =>
    image ? `{state}/${volumesFolder}${path.replace(/^\{state\}/, containerPaths.state)}` : path
  const inState = image ? settings.flatMap(pathsIn).filter(namesStateFolder) : []
  const declared = [...dataPaths, ...inState]
  return {
    ...(declared.length > 0 && { dataPaths: declared.map(onHost) }),
    ...(sharedFolders.length > 0 && { sharedFolders: sharedFolders.map(onHost) })
  }
}
