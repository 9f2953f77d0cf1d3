/**
 * In a handover that stops the app, 0.18.0 ran `hooks.before` after the stop, and 0.22.0 before it.
 * Neither kind of hook is safe at the other moment: a copy is inconsistent while the app runs, and
 * a dump through the stopped app leaves an empty file. So each home keeps the moment that it had.
 */
import { dirname, join } from 'node:path'
import { fromText, toText } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import type { FailureStore } from '../diagnostics/failure-store.ts'
import type { Home } from '../home/home.ts'
import type { HookMoment, LocalApp } from '../spec/runspec.ts'
import { readIsBeforeHook } from '../../../core/records/released-sentences.ts'

export interface HookMomentDeps {
  readonly disk: Pick<Disk, 'read' | 'stat' | 'makeFolder' | 'writeDurable'>
  readonly home: Pick<Home, 'path' | 'pointer'>
  readonly local: () => LocalApp
  readonly failures?: Pick<FailureStore, 'all'>
}

const moments: readonly HookMoment[] = ['either', 'running', 'stopped']

/** Must precede the output mask, since a home from before 0.22.0 is known by its lack of `masked.json`. */
export async function loadHookMoment(deps: HookMomentDeps): Promise<HookMoment> {
  const bytes = await orNull(() => deps.disk.read(pathOf(deps)))
  const stored = bytes && moments.find((moment) => moment === toText(bytes).trim())
  if (stored) return stored
  const moment = await inheritedMoment(deps)
  await saveHookMoment(deps, moment)
  return moment
}

/** A full disk must not keep the app down. */
export async function saveHookMoment(deps: HookMomentDeps, moment: HookMoment): Promise<void> {
  await orNull(async () => {
    await deps.disk.makeFolder(dirname(pathOf(deps)), 0o700)
    await deps.disk.writeDurable(pathOf(deps), fromText(`${moment}\n`))
  })
}

async function inheritedMoment({
  disk,
  home,
  local,
  failures
}: HookMomentDeps): Promise<HookMoment> {
  const pointer = await home.pointer()
  if (pointer === null || local().hooks.before === null) return 'either'
  if ((await disk.stat(join(home.path, 'daemon', 'masked.json'))) === null) return 'stopped'
  // A hook that has never run, or that is blocking an upgrade, may have been written for 0.18.0.
  const last = failures?.all.at(-1)
  const isBlocking = last && readIsBeforeHook(last.message) && last.release !== pointer.release
  return pointer.prev === null || isBlocking ? 'either' : 'running'
}

function pathOf({ home }: HookMomentDeps): string {
  return join(home.path, 'daemon', 'hook-moment')
}
