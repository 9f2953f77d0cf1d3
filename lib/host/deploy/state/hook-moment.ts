/**
 * When `hooks.before` runs in a handover that stops the app, unless `hooks.beforeWhen` says so. A copy
 * is inconsistent while the app runs, and a dump through the stopped app leaves an empty file.
 */
import { dirname, join } from 'node:path'
import { fromText, toText } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import type { Home } from '../home/home.ts'
import type { HookMoment } from '../spec/runspec.ts'

export interface HookMomentDeps {
  readonly disk: Pick<Disk, 'read' | 'makeFolder' | 'writeDurable'>
  readonly home: Pick<Home, 'path'>
}

const moments: readonly HookMoment[] = ['either', 'running', 'stopped']

export async function loadHookMoment(deps: HookMomentDeps): Promise<HookMoment> {
  const bytes = await orNull(() => deps.disk.read(pathOf(deps)))
  return moments.find((moment) => bytes !== null && moment === toText(bytes).trim()) ?? 'either'
}

/** A full disk must not keep the app down. */
export async function saveHookMoment(deps: HookMomentDeps, moment: HookMoment): Promise<void> {
  await orNull(async () => {
    await deps.disk.makeFolder(dirname(pathOf(deps)), 0o700)
    await deps.disk.writeDurable(pathOf(deps), fromText(`${moment}\n`))
  })
}

function pathOf({ home }: HookMomentDeps): string {
  return join(home.path, 'daemon', 'hook-moment')
}
