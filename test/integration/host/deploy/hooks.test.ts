/** Hook exit codes, limits, and operator hooks around a handover. */
import { readFileSync } from 'node:fs'
import { chmod, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import { reasonCode } from '../../../../lib/core/cutover/failure-reasons.ts'
import { noLocalApp, type LocalApp } from '../../../../lib/host/deploy/spec/runspec.ts'
import { interpretHookExit } from '../../../../lib/host/deploy/state/hook-verdict.ts'
import { runLocalHook } from '../../../../lib/host/deploy/state/local-hook.ts'
import { StateFixture, release1, release2 } from '../../../support/host/state-fixture.ts'
import type { ProcessExit } from '../../../../lib/host/system/run-bounded.ts'
import type { Log } from '../../../../lib/core/base/ports.ts'
import type { Facts } from '../../../../lib/core/base/errors.ts'

const ended: ProcessExit = {
  exit: 0,
  signal: null,
  timedOut: false,
  overflowed: false,
  hasResult: true
}

/** Groups all exit codes by their result. */
function tags(dialect: LocalApp['hooks']['dialect']): ReadonlyMap<string, readonly number[]> {
  const map = new Map<string, number[]>()
  for (let exit = 0; exit < 256; exit++) {
    const { tag } = interpretHookExit({ ...ended, exit }, dialect)
    map.set(tag, [...(map.get(tag) ?? []), exit])
  }
  return map
}

test('exit 0 is success, 75 is retry, and all others are failures (S89)', (t) => {
  const ours = tags('upswell')
  t.alike([ours.get('done'), ours.get('retry'), ours.get('absent')], [[0], [75], undefined])
  t.is(ours.get('failed')?.length, 254)
  const mender = tags('mender')
  t.alike(
    [mender.get('done'), mender.get('retry'), mender.get('absent')],
    [[0], [21, 75], undefined]
  )
  const cosmovisor = tags('cosmovisor')
  t.alike(
    [cosmovisor.get('done'), cosmovisor.get('retry'), cosmovisor.get('absent')],
    [[0], [31, 75], [1]]
  )
  t.ok(cosmovisor.get('failed')?.includes(30))
})

test('a permanent failure code is reported by number (S89)', (t) => {
  for (const exit of [64, 70, 74, 76, 77, 78]) {
    t.alike(interpretHookExit({ ...ended, exit }), {
      tag: 'failed',
      number: exit,
      text: `exited with code ${exit}`
    })
  }
  for (const exit of [1, 2, 30, 31, 63, 79, 126, 127, 255]) {
    const verdict = interpretHookExit({ ...ended, exit })
    t.is(verdict.tag === 'failed' ? verdict.number : 0, null, String(exit))
  }
  t.is(reasonCode('hook'), 'HOOK_FAILED')
  t.is(reasonCode('hook-retries'), 'HOOK_RETRIES_SPENT')
})

test('a signal, a timeout, excess output and exit 0 without a result are failures (S89)', (t) => {
  const endings: readonly Partial<ProcessExit>[] = [
    { exit: null, signal: 'SIGSEGV' },
    { exit: null, signal: 'SIGKILL', timedOut: true },
    { exit: null, signal: 'SIGKILL', overflowed: true },
    { hasResult: false },
    { timedOut: true }
  ]
  for (const ending of endings) t.is(interpretHookExit({ ...ended, ...ending }).tag, 'failed')
  t.is(interpretHookExit({ ...ended, exit: 75, hasResult: false }).tag, 'retry')
  t.is(interpretHookExit({ ...ended, hasResult: null }).tag, 'done')
})

const hooks = (script: string, more: Partial<LocalApp['hooks']> = {}): LocalApp['hooks'] => ({
  ...noLocalApp.hooks,
  before: ['/bin/sh', '-c', script],
  timeoutMs: 20_000,
  ...more
})

test('an operator hook has time and output limits, and its children are killed', async (t) => {
  const folder = await t.tmp()
  /** The logged failure, or null. */
  const run = async (config: LocalApp['hooks']): Promise<Facts | null> => {
    const logged: Facts[] = []
    const local = (): LocalApp => ({ ...noLocalApp, hooks: config })
    const log: Log = (_event, facts = {}) => void logged.push(facts)
    const change = { op: 1, release: release2, from: release1, state: folder }
    t.is(await runLocalHook({ local, log }, 'before', change), logged.length === 0)
    return logged[0] ?? null
  }
  t.is(await run(hooks('test -n "$OTA_STATE_DIR" && test -z "$OTA_SECRET"')), null)
  t.is((await run(hooks('exit 75')))?.['tag'], 'retry')
  t.is((await run(hooks('exit 21', { dialect: 'mender' })))?.['tag'], 'retry')
  t.is(await run(hooks('exit 1', { dialect: 'cosmovisor' })), null, 'there is no such hook')
  for (const code of [1, 2, 30, 31, 126, 127]) {
    const failure = await run(hooks(`echo why; exit ${code}`))
    t.alike(
      [failure?.['tag'], failure?.['text'], failure?.['output']],
      ['failed', `exited with code ${code}`, 'why\n']
    )
  }
  t.is((await run(hooks('kill -9 $$')))?.['text'], 'killed by SIGKILL')
  t.is(
    (await run({ ...hooks(''), before: ['/no/such/program'] }))?.['text'],
    'exited with code 127'
  )
  const flood = await run(hooks('head -c 1073741824 /dev/zero'))
  t.is(flood?.['text'], 'exceeded the output limit')
  const hangs = 'sleep 600 & echo $! > "$OTA_STATE_DIR/pid"; wait'
  // Long enough for the shell to start its child on a busy machine.
  t.is((await run(hooks(hangs, { timeoutMs: 6_000 })))?.['text'], 'timed out')
  const pid = Number(readFileSync(join(folder, 'pid'), 'utf8'))
  // The kill may take a moment on a busy machine. Without it, the test times out.
  while (isRunning(pid)) await sleep(20)
  t.is(await run(noLocalApp.hooks), null, 'no hook configured')
})

/** Treats zombies as stopped. */
function isRunning(pid: number): boolean {
  try {
    return !/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'))
  } catch {
    return false
  }
}

test('operator hooks run around the handover, and a failing before hook stops it', async (t) => {
  const fixture = await StateFixture.open(t)
  const from = await fixture.installFirst({ ada: 'Ada' })
  const logFile = join(fixture.home.path, 'said')
  const script = join(fixture.home.path, 'hook')
  await writeFile(script, `#!/bin/sh\necho "$1 $OTA_OP $OTA_STATE_DIR" >> ${logFile}\nexit $2\n`)
  await chmod(script, 0o755)
  const withExitCode = (code: number): LocalApp => ({
    ...noLocalApp,
    hooks: { ...hooks(''), before: [script, 'before', String(code)], after: [script, 'after', '1'] }
  })
  const prev = { ...from, back: 'code' as const }
  const next = { op: 2, release: release2, gen: from.gen, prev }
  fixture.local = withExitCode(1)
  t.alike(await fixture.flip({ ...next, phase: 'trial' }), {
    tag: 'flip-failed',
    seq: 2,
    reason: 'hook'
  })
  t.is((await fixture.home.pointer())?.release, release1, 'the pointer never left the old version')
  fixture.local = withExitCode(0)
  t.is((await fixture.flip({ ...next, phase: 'trial' })).tag, 'flipped')
  t.is(
    (await fixture.flip({ ...next, phase: 'committed' })).tag,
    'flipped',
    'a failing after hook is ignored'
  )
  t.alike(readFileSync(logFile, 'utf8').split('\n'), [
    `before 2 ${fixture.home.gens.path(from.gen)}`,
    `before 2 ${fixture.home.gens.path(from.gen)}`,
    `after 2 ${fixture.home.gens.path(from.gen)}`,
    ''
  ])
  fixture.local = withExitCode(1)
  t.is((await fixture.flip({ op: 2, ...from, phase: 'committed', prev: null })).tag, 'flipped')
  t.is(readFileSync(logFile, 'utf8').split('\n').length, 4, 'a rollback runs no hooks')
})
