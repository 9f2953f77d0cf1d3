// A disk that was too full for a release: it is looked at before the next try is due.
import test from 'brittle'
import { MINUTE } from '../../lib/base/units.ts'
import type { Event } from '../../lib/cutover/events.ts'
import { emptyState } from '../../lib/cutover/fold.ts'
import type { State } from '../../lib/cutover/state.ts'
import { Room } from '../../lib/node/room.ts'

const release = 'a'.repeat(52)

function put(why: 'host' | 'own', code: 'disk' | 'port'): State {
  const entry = { release, why, code, tries: 1, nextMs: null, by: null, active: true } as const
  return { ...emptyState, quarantine: [entry] }
}

/** What the disk says is `says.text`; what the machine is told ends up in `told`. */
function roomOf(state: State) {
  const told: Event[] = []
  const says = { text: 'the install needs 90 MB' }
  const step = async (event: Event): Promise<boolean> => {
    told.push(event)
    return await Promise.resolve(true)
  }
  const roomText = async (): Promise<string> => await Promise.resolve(says.text)
  return { told, says, room: new Room({ hands: { state, step }, roomText }) }
}

test('S75 room that comes back lets a release go on, and until then it is said', async (t) => {
  const { told, says, room } = roomOf(put('host', 'disk'))
  await room.look(0)
  t.is(room.lacks.get(release), says.text)
  says.text = ''
  await room.look(1)
  t.alike(told, [], 'a disk is not measured at every event')
  await room.look(MINUTE)
  t.alike(told, [{ tag: 'retry', release, room: true }])
  t.is(room.lacks.size, 0)
})

test('what fails although there is room keeps its delay, and so does all else', async (t) => {
  const full = roomOf(put('host', 'disk'))
  full.says.text = ''
  for (const at of [0, MINUTE, 2 * MINUTE]) await full.room.look(at)
  const port = roomOf(put('host', 'port'))
  for (const at of [0, MINUTE]) await port.room.look(at)
  t.alike([full.told, port.told, port.room.lacks.size], [[], [], 0])
})
