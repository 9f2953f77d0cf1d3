import { join } from 'node:path'
import { fromText } from '../../../base/bytes.ts'
import { isOtaError } from '../../../base/errors.ts'
import type { Disk } from '../../../base/ports.ts'
import { readOtaJson } from '../../../host/app/runspec.ts'
import type { Machine, MachineOptions } from '../../../host/machine.ts'
import type { EraPorts } from '../../../node/eras/ports.ts'
import { parkedAtStart } from '../../../node/eras/start.ts'
import type { Ground } from '../ground.ts'

/** Words of the list as verbs of the control stream. */
const verbs: Readonly<Record<string, string>> = {
  announced: 'era',
  dated: 'era-date',
  active: 'era-active',
  off: 'era-off'
}

/**
 * How this machine knows and tells of eras: `ota.json` of a tree says what a release supports, the
 * control stream carries counters and news, and `eras` in the home is the whole list for who has
 * just started, or reads no stream.
 */
export function eraPorts(disk: Disk, machine: Machine): EraPorts {
  const { home } = machine
  const path = join(home.path, 'eras')
  return {
    supportedBy: async (release) => await erasIn(disk, home.tree(release)),
    counters: async () => {
      const { slots, routed } = await machine.view()
      const [first, second] = routed === 'b' ? [slots.a, slots.b] : [slots.b, slots.a]
      return { ...first?.word?.counters, ...second?.word?.counters }
    },
    tell: async (list, news) => {
      await disk.writeDurable(`${path}.new`, fromText(list.map((line) => `${line}\n`).join('')))
      // The app may be another user; a list of names is no secret.
      await disk.chmod(`${path}.new`, 0o644)
      await disk.rename(`${path}.new`, path)
      for (const line of news) {
        const [word = '', ...rest] = line.split(' ')
        await machine.tellApps(`OTA=${verbs[word] ?? 'era'}:${rest.join(' ')}`)
      }
    }
  }
}

/** What the release in this folder supports; null: there is nothing to read. */
async function erasIn(disk: Disk, tree: string): Promise<readonly string[] | null> {
  try {
    return (await readOtaJson(disk, tree)).eras
  } catch (error) {
    if (isOtaError(error)) return null
    throw error
  }
}

/** Says before anything runs what an era forbids here. */
export function parkedBy({
  authority,
  clock,
  disk,
  home
}: Ground): NonNullable<MachineOptions['parked']> {
  const supportedBy = async (name: string) => await erasIn(disk, join(home, 'versions', name))
  return async (notes, releases) => {
    const { believed } = authority
    return await parkedAtStart(notes, releases, { believed, nowMs: clock.wallMs(), supportedBy })
  }
}
