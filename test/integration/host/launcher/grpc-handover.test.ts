/** Handovers and rollbacks between a client and servers of the gRPC library. */
import { execFileSync, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import test, { type TestContext } from 'brittle'
import { openRig, type LauncherRig } from '../../../support/host/launcher-rig.ts'
import { until } from '../../../support/wait.ts'

const [one, two] = ['1'.repeat(52), '2'.repeat(52)]
const skip = !existsSync('/usr/lib/python3/dist-packages/grpc')
/** The threads of the client, each of which makes one call at a time. */
const callers = 8
const certificate =
  'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a.test -keyout -'

interface Service {
  readonly rig: LauncherRig
  /** Waits until one version answers every call. None may have failed, except as cancelled. */
  readonly answeredBy: (version: string, maxCancelled?: number) => Promise<void>
  readonly stop: (slot: 'a' | 'b') => Promise<void>
}

async function openService(t: TestContext, pem?: Buffer): Promise<Service> {
  const rig = await openRig(t)
  const pemPath = (release: string): string => join(rig.home.tree(release), 'tls.pem')
  for (const release of [one, two]) {
    await rig.install(release, 'grpc')
    if (pem) await writeFile(pemPath(release), pem)
  }
  await rig.serve('a', one)
  const args = [
    'fixtures/apps/grpc/client.py',
    String(await rig.port()),
    ...(pem ? [pemPath(one)] : [])
  ]
  const client = spawn('/usr/bin/python3', args, { stdio: ['ignore', 'pipe', 'inherit'] })
  t.teardown(() => void client.kill(), { order: -1 })
  const answers: string[] = []
  createInterface(client.stdout).on('line', (line) => answers.push(line))
  return {
    rig,
    answeredBy: async (version, maxCancelled = 0) => {
      await until(() => answers.join('').endsWith(version.repeat(16)))
      const errors = answers.splice(0).filter((answer) => answer.length > 1)
      const allowed = errors.slice(0, maxCancelled).map(() => 'CANCELLED CANCELLED')
      t.alike(errors, allowed, `version ${version}`)
    },
    stop: async (slot) => {
      await rig.perform({ tag: 'end', slot, drain: true })
      await rig.waitFor('ended', slot)
      t.is((await rig.view()).traffic[slot].lost, 0)
    }
  }
}

test('a gRPC client follows a handover, a rollback and a restart', { skip }, async (t) => {
  const { rig, answeredBy, stop } = await openService(t)
  await answeredBy('1')
  await rig.serve('b', two)
  await answeredBy('2')
  await rig.perform({ tag: 'route', slot: 'a' })
  await answeredBy('1')
  await rig.perform({ tag: 'route', slot: null })
  await stop('a')
  await rig.perform({ tag: 'route', slot: 'b' })
  await answeredBy('2')
})

test('a gRPC client behind TLS is moved by the stop signal', { skip }, async (t) => {
  const pem = execFileSync('openssl', certificate.split(' '), { stdio: 'pipe' })
  const { rig, answeredBy, stop } = await openService(t, pem)
  await answeredBy('1')
  await rig.serve('b', two)
  await until(async () => (await rig.view()).traffic.a.needsSignal === true)
  await answeredBy('1')
  await stop('a')
  // With or without a proxy, this server cancels a call that arrives just as its stop begins. A cut
  // connection would give UNAVAILABLE.
  await answeredBy('2', callers)
})
