import { ownThread } from '../../../host/work/apart.ts'
import type { WorldOptions } from '../../../sim/options.ts'
import type { Story } from '../../../sim/story.ts'
import { World } from '../../../sim/world.ts'

/** Plays one large fleet, and says after each hour of it how far it is, in ms. */
const { given, say, end } = ownThread()
// `play.ts` passes them, and both sides are compiled together
const hours = new World(given as WorldOptions).play()
for (;;) {
  const next = hours.next()
  if (next.done === true) {
    end(next.value satisfies Story)
    break
  }
  say(next.value)
}
