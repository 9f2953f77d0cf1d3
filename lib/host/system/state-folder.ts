/**
 * An operator can replace the link `state/live`, or move a generation to another disk and link it.
 * The launcher shares this file, so it uses no package.
 */
import * as fs from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { unlessUnreadable } from './files.ts'

export const generationName = /^\d{1,10}-\d{1,15}$/

/** Whether `value` is the name of a generation, `<schema>-<n>`. */
export function isGen(value: unknown): value is string {
  return typeof value === 'string' && generationName.test(value)
}

/** The target of a link, as an absolute path; null for anything else. */
export function linkTarget(path: string): string | null {
  return unlessUnreadable(() => resolve(dirname(path), fs.readlinkSync(path)))
}

/** Null if the path leads nowhere. */
export function realPath(path: string): string | null {
  return unlessUnreadable(() => fs.realpathSync(path))
}

/** Whether `live` in the folder `state` is the operator's, and does not lead to the data of `gen`. */
export function isLiveReplaced(state: string, gen: string): boolean {
  const live = join(state, 'live')
  if (unlessUnreadable(() => fs.lstatSync(live)) === null) return false
  const real = realPath(live)
  if (real !== null && real === realPath(join(state, gen))) return false
  return !isGen(unlessUnreadable(() => fs.readlinkSync(live)))
}

/** Exists once the folder that a generation links to has had data. */
export function movedMark(state: string, gen: string): string {
  return join(state, `${gen}.moved`)
}

/** Whether a generation links to a folder that is gone or has lost its data, as without its disk. */
export function lacksMovedState(state: string, gen: string): boolean {
  const target = linkTarget(join(state, gen))
  if (target === null) return false
  return realPath(target) === null || (fs.existsSync(movedMark(state, gen)) && isBare(target))
}

/** Whether a folder is as empty as a mount point or a new disk. */
export function isBare(folder: string): boolean {
  const names = unlessUnreadable(() => fs.readdirSync(folder))
  return names?.every((name) => name === 'lost+found') === true
}
