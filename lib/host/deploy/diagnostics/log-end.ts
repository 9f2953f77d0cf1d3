import { join } from 'node:path'
import { toText } from '../../../core/base/bytes.ts'
import type { HomeContext } from '../spec/installation.ts'

const tailBytes = 2_048

/** The end of the app's log. A line that is cut is left out, since a part of a secret cannot be masked. */
export async function readLogEnd({
  disk,
  home
}: Pick<HomeContext, 'disk' | 'home'>): Promise<string> {
  const path = join(home.path, 'log', 'app.log')
  const start = Math.max(0, ((await disk.stat(path))?.size ?? 0) - tailBytes)
  const text = toText(await disk.readAt(path, start, tailBytes))
  return start === 0 ? text : text.replace(/^.*\n?/, '')
}
