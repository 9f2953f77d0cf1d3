import test from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import { PortGuard } from '../../../../lib/host/launcher/sockets/ports.ts'

test('the port of an exited process stays blocked until a successor uses it', (t) => {
  const seen: boolean[] = []
  const guard = new PortGuard(() => seen.push(guard.blocked.has(1)))
  const restart = (...ports: number[]): void => {
    guard.onExit()
    guard.watch({ pid: process.pid, ports, stop: noop })
    guard.confirm()
  }
  restart(1)
  t.absent(guard.blocked.has(1))
  seen.length = 0
  restart(2)
  t.ok(seen.length > 0 && seen.every(Boolean), 'a proxy may still have the old route')
  t.alike([...guard.blocked], [1])
  restart(2)
  t.absent(guard.blocked.has(2), 'the same port again')
  restart()
  t.is(guard.blocked.size, 0, 'an app with an address of its own may use any port')
  guard.onExit()
})
