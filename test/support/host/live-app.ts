/** Helpers to upgrade and query a running fixture app. */
import { mkdir } from 'node:fs/promises'
import { request } from 'node:http'
import { join } from 'node:path'
import type { TestContext } from 'brittle'
import { noLocalApp } from '../../../lib/host/deploy/spec/runspec.ts'
import { Launcher } from '../../../lib/host/launcher/launcher.ts'
import { TestDaemon, releases, type AppName } from './test-daemon.ts'

const idle = ['sleep', '900']
export const local = { ...noLocalApp, shadow: 'off', phoneHome: 'off' } as const

/** A home with an in-process launcher; the test acts as the daemon. */
export async function home(t: TestContext, prepare?: (path: string) => void): Promise<string> {
  const path = join(await t.tmp(), 'home')
  await mkdir(path, { mode: 0o700 })
  prepare?.(path)
  const launcher = new Launcher({ home: path, daemon: idle, output: 'ignore' }, () => undefined)
  await launcher.start()
  t.teardown(async () => await launcher.stop(), { order: 10 })
  return path
}

export async function daemon(t: TestContext, path: string): Promise<TestDaemon> {
  const testDaemon = await TestDaemon.open(path, { local })
  t.teardown(async () => await testDaemon.close(), { order: 1 })
  return testDaemon
}

/** Attempts an upgrade and returns the name of the app that runs afterwards. */
export async function tryUpgrade(
  testDaemon: TestDaemon,
  app: AppName
): Promise<string | undefined> {
  await testDaemon.upgrade(app)
  const { pointer } = await testDaemon.until(({ op, slots }) => {
    const running = [slots.a, slots.b].filter((slot) => slot !== null)
    return op === null && running.length === 1 && running[0]?.status === 'healthy'
  })
  return Object.entries(releases).find(([, release]) => release === pointer?.release)?.[0]
}

/** Sends a GET, or a PUT with `body`, to the app's public address. */
export async function requestApp(
  testDaemon: TestDaemon,
  path: string,
  body?: string
): Promise<string> {
  const { listens } = await testDaemon.deployer.view()
  const port = Number(listens['http']?.split(':').at(-1))
  return await new Promise((resolve, reject) => {
    const method = body === undefined ? 'GET' : 'PUT'
    const outgoing = request(
      { host: '127.0.0.1', port, path, method, agent: false },
      (response) => {
        let text = ''
        response.setEncoding('utf8').on('data', (part: string) => (text += part))
        response.on('end', () => resolve(text))
      }
    )
    outgoing.on('error', reject)
    outgoing.end(body)
  })
}
