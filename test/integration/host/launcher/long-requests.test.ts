// Requests at the length limit of the launcher's socket.
import test from 'brittle'
import { launcherLineBytesMax } from '../../../../lib/core/base/limits.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { ControlServer } from '../../../../lib/host/launcher/control-server.ts'
import { LauncherClient } from '../../../../lib/host/launcher/launcher-client.ts'
import { socketPath } from '../../../../lib/host/launcher/socket-path.ts'

test('a request that is too long is refused, and the connection stays', async (t) => {
  const folder = await t.tmp()
  const server = new ControlServer((command, { text }) =>
    command === 'hello' ? {} : { length: String(text).length }
  )
  await server.listen(socketPath(folder, 'launcher.sock'))
  const { client } = await LauncherClient.open(folder, noop, noop)
  t.teardown(async () => {
    await client.close()
    server.close()
  })
  const room = launcherLineBytesMax - JSON.stringify({ text: '', id: 2, do: 'count' }).length
  await t.exception(client.request('count', { text: 'x'.repeat(room + 1) }), /too long/)
  t.is((await client.request('count', { text: 'x'.repeat(room) }))['length'], room)
})
