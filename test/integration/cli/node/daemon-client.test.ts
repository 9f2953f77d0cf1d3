// Tests CLI calls to a daemon whose home path is too long for a socket address.
import { mkdir } from 'node:fs/promises'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { ControlServer, type ControlApi } from '../../../../lib/net/control/server.ts'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { socketPath } from '../../../../lib/host/launcher/unix-socket.ts'
import { binPath } from '../../../support/paths.ts'

const bin = binPath('ota-node')

interface CliResult {
  readonly exit: number | null
  readonly last: { readonly code: string | null; readonly data: Readonly<Record<string, unknown>> }
}

async function runCli(home: string, ...argv: readonly string[]): Promise<CliResult> {
  const args = [bin, ...argv, '--home', home, '--json']
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'ignore'] })
  let text = ''
  child.stdout.on('data', (part) => (text += String(part)))
  const [exit] = (await once(child, 'close')) as [number | null]
  return { exit, last: JSON.parse(text.trim().split('\n').at(-1) ?? '') as CliResult['last'] }
}

/** Starts a fake daemon that rejects every command except `hold`. */
async function startFakeDaemon(t: TestContext, home: string): Promise<string[]> {
  const received: string[] = []
  const controlled: ControlApi = {
    status: async () => await Promise.resolve({}),
    why: async () => await Promise.resolve({}),
    trust: async () => await Promise.resolve({}),
    onEvent: () => () => undefined,
    command: async (name, args) => {
      received.push(`${name} ${args['release'] ?? ''}`.trim())
      if (name === 'hold') return await Promise.resolve({ changed: true, message: 'held' })
      throw new OtaError('PAUSED', 'release abcdefgh may not start here: paused by the signers')
    }
  }
  await mkdir(join(home, 'run'), { recursive: true })
  const server = new ControlServer(controlled, socketPath(join(home, 'run'), 'ctl.sock'))
  await server.ready()
  t.teardown(() => server.close())
  return received
}

test('commands reach the daemon in a deeply nested home', async (t) => {
  const home = join(await t.tmp(), 'deep'.repeat(20), 'home'.repeat(20))
  const none = await runCli(home, 'status')
  t.alike([none.exit, none.last.code], [75, 'NO_PEERS'], 'no daemon, no folder')
  const received = await startFakeDaemon(t, home)
  t.is((await runCli(home, 'hold')).exit, 0)
  const refused = await runCli(home, 'apply', 'abcdefgh')
  t.alike([refused.exit, refused.last.code], [17, 'PAUSED'], 'the error code is preserved')
  t.alike(received, ['hold', 'apply abcdefgh'])
})
