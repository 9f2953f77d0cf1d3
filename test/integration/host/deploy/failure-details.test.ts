import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { failureRows } from '../../../../lib/cli/node/views/why.ts'
import { noLocalApp, type LocalApp } from '../../../../lib/host/deploy/spec/runspec.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { FailureStore } from '../../../../lib/host/deploy/diagnostics/failure-store.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { TestDaemon } from '../../../support/host/test-daemon.ts'
import { inlineOtaJson, skip } from '../../../support/host/shadow-fixture.ts'
import { launchedHome } from '../../../support/host/test-host.ts'

const timeout = 90_000
const [old, next] = ['i'.repeat(52), 'j'.repeat(52)]
const shell = (script: string) => ['sh', '-c', script]
const hook = (before: string[]) => ({ hooks: { ...noLocalApp.hooks, before } })
const exits = shell('echo MISSING_SETTING >&2; exit 7')
/** It cannot count as healthy before its exit is seen. */
const crashing = { start: exits, health: { probe: { alive: 30 } } }
const base = {
  start: shell('while echo OLD_VERSION; do sleep 0.05; done'),
  listen: [{ name: 'http', default: '127.0.0.1:0' }],
  health: { probe: { alive: 0.1 }, interval: 0.2 },
  handover: { class: 'overlap', proxy: 'bytes', linger: 0, warm: 0, observe: 1 },
  shadow: { policy: 'off', window: 1 },
  network: { policy: 'off' }
}

/** Upgrades a talkative app to a release with `change`; returns what `status` shows of its failure. */
async function failedUpgrade(t: TestContext, change: object, local: Partial<LocalApp> = {}) {
  const lay = async (release: string, ota: object) => {
    const folder = await t.tmp()
    writeFileSync(join(folder, 'ota.json'), inlineOtaJson({ ...base, ...ota }))
    return [release, { folder, kind: 'code' }] as const
  }
  const customReleases = new Map([await lay(old, {}), await lay(next, change)])
  const path = await launchedHome(t)
  const daemon = await TestDaemon.open(path, {
    laid: customReleases,
    local: { ...noLocalApp, ...local }
  })
  t.teardown(async () => await daemon.close(), { order: 1 })
  for (const release of [old, next]) {
    await daemon.upgradeTo(release)
    await daemon.until(({ op }) => op === null)
  }
  await daemon.deployer.view()
  t.is(daemon.state?.pointer?.release, old)
  const shared = readFileSync(join(path, 'journal'), 'utf8') + JSON.stringify(daemon.reports)
  t.absent(shared.includes('MISSING_SETTING'), 'evidence is built from data without app output')
  return failureRows(daemon.deployer.failures.all)
    .map(([, text]) => text)
    .join('\n')
}

test(
  'a live failure shows exit code, errno, probe answer and its own output',
  { timeout },
  async (t) => {
    const unready = {
      start: shell('echo waiting; sleep 60'),
      startTimeout: 3,
      health: { probe: { command: exits }, interval: 5 }
    }
    const cases = [
      [crashing, {}, /app at .*code 7\n\| MISSING_SETTING$/],
      [{ start: ['./missing'] }, {}, /cannot start "\.\/missing" \(ENOENT\)$/],
      [unready, {}, /probe: command exited with code 7: MISSING_SETTING\n\| waiting$/],
      [{}, hook(exits), /\[hooks\] before: .* 7\n\| MISSING_SETTING$/],
      [{}, hook(['/no/such/hook']), /ENOENT/]
    ] as const
    const done = cases.map(async ([change, local, expected]) => {
      const text = await failedUpgrade(t, change, local)
      t.ok(expected.test(text), text)
    })
    await Promise.all(done)
  }
)

test('a failure in the jail shows exit code and output', { timeout, skip }, async (t) => {
  const shadow = { window: 1 }
  const [app, check] = await Promise.all([
    failedUpgrade(t, { shadow, ...crashing }),
    failedUpgrade(t, { shadow, state: { class: 'external' }, check: { run: exits } })
  ])
  t.ok(/shadow at .* with code 7 .*\| MISSING_SETTING$/s.test(app), app)
  t.ok(/hook at .*check after: .* 7\n\| MISSING_SETTING$/.test(check), check)
})

test('failures are bounded, private, and survive a restart or a damaged file', async (t) => {
  const path = await t.tmp()
  const file = join(path, 'daemon', 'failures.json')
  mkdirSync(join(path, 'daemon'))
  writeFileSync(file, '{"v":1,"failures":[')
  const store = new FailureStore(realClock(), realDisk(), path)
  await store.load()
  for (let count = 0; count < 34; count++) {
    store.record({ release: `r${count}`, source: 'app', message: '', output: 'x'.repeat(9_000) })
  }
  store.record({ release: 'r33', source: 'app', message: '', output: '\u001b[31mred\u0008\n' })
  store.clear('r2')
  await store.close()
  const again = new FailureStore(realClock(), realDisk(), path)
  await again.load()
  t.alike(again.all, store.all)
  t.alike([again.all.length, again.all[0]?.output.length], [31, 4_096])
  t.alike(failureRows(again.all).at(-1), ['', '| red\\u{8}'])
  t.is(statSync(file).mode & 0o077, 0)
})
