import test from 'brittle'
import type { CommandContext } from '../../../../lib/cli/shared/program.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { SECOND } from '../../../../lib/core/base/units.ts'
import { awaitRollback, watchRollback } from '../../../../lib/cli/node/commands/await-rollback.ts'

type Status = Awaited<ReturnType<Parameters<typeof watchRollback>[1]['read']>>
type App = NonNullable<NonNullable<Status>['app']>

function status(
  state: 'idle' | 'back' | 'stuck',
  health: NonNullable<App['health']>,
  release = 'old'
): Status {
  const app = { pid: 1, restarts: 0, lost: 0, health, says: null }
  return { state, app, running: { release, label: '', epoch: 0, seq: 1 } }
}

/** The command's error and hint, and the second at which it ends. */
async function resultOf(
  statusAt: (second: number) => Status,
  flags = {}
): Promise<readonly [string, number]> {
  let second = 0
  const watch = {
    read: async () => statusAt(second),
    nowMs: () => second * SECOND,
    pause: async () => second++,
    limitMs: 100 * SECOND
  }
  const result = await watchRollback({ from: 'rejected', ...flags }, watch).then(
    String,
    (error: unknown) => (isOtaError(error) ? `${error.code} ${error.hint}` : String(error))
  )
  return [result, second]
}

test('a rollback succeeds once the previous version serves, also at a further start', async (t) => {
  const after = (end: number, before: Status) => (second: number) =>
    second < end ? before : status('idle', 'well')
  t.alike(await resultOf(after(40, status('back', 'starting'))), ['done', 40])
  t.alike(await resultOf(after(5, status('stuck', 'down'))), ['done', 5])
  t.alike(await resultOf(after(3, null)), ['done', 3], 'a self-update has replaced the daemon')
  t.alike(await resultOf(() => null), ['ongoing', 100], 'the daemon has gone')
})

test('a rollback that leaves no app fails, and names the command that starts one', async (t) => {
  const [result, second] = await resultOf(() => status('stuck', 'failing'))
  t.ok(/^TAKE_BACK_FAILED .*ota-node apply rejected --now$/.test(result), result)
  t.is(second, 10)
})

test('a rollback that leaves the rejected version serving fails', async (t) => {
  const [result] = await resultOf(() => status('stuck', 'well', 'rejected'))
  t.ok(/^TAKE_BACK_FAILED .*ota-node why$/.test(result), result)
})

test('with --accept-loss, a previous version that does not start awaits its data', async (t) => {
  const accepted = { acceptsLoss: true }
  t.alike(await resultOf(() => status('stuck', 'failing'), accepted), ['awaits-restore', 10])
  const [unchanged] = await resultOf(() => status('stuck', 'well', 'rejected'), accepted)
  t.ok(unchanged.startsWith('TAKE_BACK_FAILED'), 'a restore would harm the rejected version')
})

test('after a conversion, the command returns once the rejected version has exited', async (t) => {
  const stopping = status('back', 'down')
  const statusAt = (second: number) => (second < 7 ? stopping : { ...stopping!, app: null })
  t.alike(await resultOf(statusAt, { acceptsLoss: true, needsRestore: true }), [
    'awaits-restore',
    7
  ])
})

test('at the time limit, a rollback that goes on has no result', async (t) => {
  for (const health of ['well', 'down'] as const)
    t.alike(await resultOf(() => status('back', health)), ['ongoing', 100])
})

test('a hook does not wait for the rollback, since the node waits for the hook', async (t) => {
  const inHook = { terminal: { env: { OTA_OP: '7' } } } as unknown as CommandContext
  await t.execution(awaitRollback(inHook, { from: 'rejected' }), 'the daemon is not asked')
})
