// Publishers of different versions share a channel.
import { rmSync } from 'node:fs'
import test, { type TestContext } from 'brittle'
import { fromText } from '../../../lib/core/base/bytes.ts'
import { Field } from '../../../lib/core/records/ota-json/field.ts'
import { openContext } from '../../../lib/publisher/open-context.ts'
import { decodePublishedOtaJson } from '../../../lib/publisher/pack/published-ota-json.ts'
import { requireAuthority } from '../../../lib/publisher/trust-store.ts'
import {
  InProcessSigners,
  loopback,
  useFastKeyDerivation
} from '../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

async function setup(t: TestContext) {
  const signers = new InProcessSigners(await t.tmp())
  await signers.must('a', 'init', '--name', 'shop', '--solo', ...loopback)
  const run = async (...args: string[]): Promise<string> => {
    const { exit, stderr } = await signers.run('a', ...args, '--alone', '-y')
    return `exit ${exit}\n${stderr}`
  }
  const release = async (version: string, ota: object = {}): Promise<string> => {
    signers.writeBuild('build', version, { ...ota })
    return await run('release', 'file:build')
  }
  return { home: signers.person('a').home, run, release }
}

/** Runs `work` as a version that knows the key `future` in every object. */
async function asNewerVersion<T>(work: () => Promise<T>): Promise<T> {
  const original = Reflect.get(Field.prototype, 'object')
  Field.prototype.object = function (this: Field, ...keys) {
    return original.call(this, ...keys, 'future')
  }
  return await work().finally(() => (Field.prototype.object = original))
}

test('an unknown key stops neither a release nor a rollback, from it or to it', async (t) => {
  const { home, run, release } = await setup(t)
  const succeeds = (output: string): void => t.ok(output.startsWith('exit 0'), output)
  const newer = { future: 1, stop: { future: 2 } }
  await release('1')
  succeeds(await asNewerVersion(() => release('2', newer)))
  succeeds(await run('rollback', '--to', '1'))
  const back = await run('rollback', '--to', '2', '--force')
  t.ok(/^exit 0.*cannot review future, stop\.future/s.test(back), back)
  const { releases } = (await requireAuthority(openContext(home, {}))).trustState
  t.alike(releases[0]?.body.artifacts[0]?.treeDigest, releases[2]?.body.artifacts[0]?.treeDigest)
  rmSync(`${home}/packs`, { recursive: true })
  succeeds(await release('3'))
  t.ok(/^exit 15.*unknown key "future"/s.test(await release('4', newer)), 'its own file is checked')
})

function ignoredIn(more: object): string {
  const file = { ota: 1, name: 'a', start: ['a'], state: { class: 'external' }, ...more }
  return decodePublishedOtaJson(fromText(JSON.stringify(file))).ignored.join()
}

test('only what is not understood is left out', async (t) => {
  t.is(ignoredIn({ 'x-own': 1 }), '')
  t.is(ignoredIn({ 'a."b': 1 }), 'a."b')
  t.is(ignoredIn({ processes: { jobs: { start: ['a'], future: 1 } } }), 'processes.jobs.future')
  t.is(
    ignoredIn({ listen: [{ name: 'a', default: '127.0.0.1:1', future: 1 }] }),
    'listen[0].future'
  )
  t.is(ignoredIn({ health: { probe: { future: 1 } } }), 'health.probe.future,health.probe')
  t.is(ignoredIn({ stop: { signal: 'SIGFUTURE' } }), 'stop.signal')
  await t.exception(() => ignoredIn({ state: { class: 'future' } }), /state\.class/)
})
