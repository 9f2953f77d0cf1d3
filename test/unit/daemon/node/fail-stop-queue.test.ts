// The node's task queue runs tasks serially and stops after the first failure.
import test from 'brittle'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { FailStopQueue } from '../../../../lib/daemon/node/fail-stop-queue.ts'
import { noop } from '../../../../lib/core/base/noop.ts'

/** A promise that the test resolves by hand. */
function latch(): { readonly opened: Promise<void>; open: () => void } {
  let open = noop
  const opened = new Promise<void>((resolve) => {
    open = resolve
  })
  return { opened, open }
}

function rethrow(error: unknown): void {
  throw error
}

test('tasks run one at a time in submission order', async (t) => {
  const queue = new FailStopQueue(rethrow)
  const first = latch()
  const done: string[] = []
  queue.push(async () => {
    await first.opened
    done.push('a')
  })
  queue.push(async () => void done.push('b'))
  const last = queue.add(async () => {
    done.push('c')
    return done.length
  })
  t.alike(done, [], 'later tasks wait for the first')
  first.open()
  t.is(await last, 3)
  t.alike(done, ['a', 'b', 'c'])
})

test('a task error is reported once and stops the queue', async (t) => {
  const failures: unknown[] = []
  const queue = new FailStopQueue((error) => failures.push(error))
  const done: string[] = []
  const full = new OtaError('NO_SPACE', 'the journal cannot be written')
  queue.push(async () => {
    throw full
  })
  queue.push(async () => void done.push('next'))
  await t.exception(
    queue.add(async () => void done.push('asked')),
    /the journal cannot be written/
  )
  t.alike(done, [], 'no later task ran')
  t.alike(failures, [full])
  await queue.close()
})

test('a task error reaches both the caller and the failure handler', async (t) => {
  const failures: unknown[] = []
  const queue = new FailStopQueue((error) => failures.push(error))
  const broken = queue.add(async () => {
    throw new OtaError('NO_SPACE', 'full')
  })
  await t.exception(broken, /full/)
  t.is(failures.length, 1)
})

test('closing finishes the running task and drops new ones', async (t) => {
  const queue = new FailStopQueue(rethrow)
  const first = latch()
  const done: string[] = []
  queue.push(async () => {
    await first.opened
    queue.push(async () => void done.push('too late'))
    done.push('ended')
  })
  const closed = queue.close()
  queue.push(async () => void done.push('late'))
  first.open()
  await closed
  t.alike(done, ['ended'])
})

test('a failure after closing is not reported', async (t) => {
  const failures: unknown[] = []
  const queue = new FailStopQueue((error) => failures.push(error))
  queue.push(async () => {
    throw new Error('the machine is gone')
  })
  await queue.close()
  t.alike(failures, [])
})
