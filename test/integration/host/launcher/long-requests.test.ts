// Requests at the length limit of the launcher's socket.
import test from 'brittle'
import { launcherLineBytesMax } from '../../../../lib/core/base/limits.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { LauncherServer } from '../../../../lib/host/launcher/control-server.ts'
import { LauncherClient } from '../../../../lib/host/launcher/client.ts'
import { socketPath } from '../../../../lib/host/launcher/unix-socket.ts'

test('a request that is too long is refused, and the connection stays', async (t) => {
  const folder = await t.tmp()
  const room =
    launcherLineBytesMax - JSON.stringify({ slot: 'a', line: '', id: 2, do: 'send' }).length
  const server = new LauncherServer((_, { line }) => ({ sent: String(line).length === room }))
  await server.listen(socketPath(folder, 'launcher.sock'))
  const { client } = await LauncherClient.open(folder, noop, noop)
  t.teardown(async () => {
    await client.close()
    server.close()
  })
  await t.exception(client.request('send', { slot: 'a', line: 'x'.repeat(room + 1) }), /too long/)
  t.ok((await client.request('send', { slot: 'a', line: 'x'.repeat(room) })).sent)
})
