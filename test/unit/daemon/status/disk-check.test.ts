import test from 'brittle'
import type { Code } from '../../../../lib/core/base/error-codes.ts'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import type { Disk } from '../../../../lib/core/base/ports.ts'
import { GIB, MINUTE } from '../../../../lib/core/base/units.ts'
import { createDiskCheck } from '../../../../lib/daemon/status/disk-check.ts'

const succeed = (): Promise<void> => Promise.resolve()

test('a node finds a full or read-only disk by itself, and its repair', async (t) => {
  let [nowMs, freeBytes] = [0, GIB]
  let create = succeed
  let onTimeout: () => void = noop
  const clock = {
    wallMs: () => nowMs,
    steadyMs: () => nowMs,
    after: (_: number, fn: () => void) => ((onTimeout = fn), noop)
  }
  const disk = { freeBytes: async () => freeBytes, remove: async () => {}, create: () => create() }
  const authority = { writeError: null as Code | null }
  const check = createDiskCheck({ clock, disk: disk as unknown as Disk, home: 'home', authority })
  const later = () => ((nowMs += MINUTE), check())

  t.is(await later(), null)
  freeBytes = 4_096
  t.alike(await later(), { code: 'NO_SPACE', freeBytes })
  freeBytes = GIB
  create = () => Promise.reject(new OtaError('NO_PERMISSION', 'read-only'))
  t.alike(await later(), { code: 'NO_PERMISSION', freeBytes: null })
  create = succeed
  authority.writeError = 'INTERNAL'
  t.is((await later())?.code, 'INTERNAL', 'a statement could not be stored')
  authority.writeError = null
  create = () => new Promise(noop)
  const stuck = later()
  onTimeout()
  t.is(await stuck, null, 'a write that hangs does not hold up the status')
})
