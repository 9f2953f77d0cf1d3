import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import test from 'brittle'
import { detectShutdown } from '../../../../lib/daemon/run/shutdown.ts'
import { socketPath } from '../../../../lib/host/launcher/unix-socket.ts'
import { DrivenClock } from '../../../support/clocks.ts'

test('a shutdown is recognised also if the daemon wakes before the socket is closed', async (t) => {
  const cases = [
    { name: 'a stop', closes: true, signals: true, isShutdown: true },
    { name: 'a reload', closes: false, signals: true, isShutdown: false },
    { name: 'a launcher that dies', closes: true, signals: false, isShutdown: false }
  ]
  for (const { name, closes, signals, isShutdown } of cases) {
    const [home, clock, stop] = [await t.tmp(), new DrivenClock(), new AbortController()]
    mkdirSync(join(home, 'run'))
    const launcher = createServer((socket) => socket.destroy())
    await once(launcher.listen(socketPath(join(home, 'run'), 'launcher.sock')), 'listening')
    const result = detectShutdown({ clock, home } as never, stop.signal)
    await sleep(20)
    if (closes) launcher.close()
    if (signals) stop.abort()
    t.is(await clock.advanceUntilSettled(result), isShutdown, name)
    launcher.close()
  }
})
