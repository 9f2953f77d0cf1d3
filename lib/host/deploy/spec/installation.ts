import type { Disk, Clock, Log } from '../../../core/base/ports.ts'
import type { Pair } from '../../../core/records/current-pointer.ts'
import type { AppPaths, Home } from '../home/home.ts'
import type { RunSpec } from './runspec-format.ts'
import { readRunSpec } from './runspec.ts'

/** A node's home, and the disk to read it through. */
export interface Site {
  readonly disk: Disk
  readonly home: Home
}

/** What the components of a running deployer share. */
export interface HomeContext extends Site {
  readonly clock: Clock
  readonly log: Log
}

/** A release as it is installed on this node. */
export interface Installation extends Site {
  readonly spec: RunSpec
  /** The name of its data folder (generation); empty where none is chosen or needed. */
  readonly gen: string
  readonly paths: AppPaths
}

export function installationOf({ disk, home }: Site, spec: RunSpec, gen = ''): Installation {
  return { disk, home, spec, gen, paths: home.places(spec.release, gen) }
}

/** Throws like `readRunSpec`. */
export async function readInstallation(site: Site, { release, gen }: Pair): Promise<Installation> {
  const { disk, home } = site
  const spec = await readRunSpec(disk, home.runSpec(release))
  return { disk, home, spec, gen, paths: home.places(release, gen) }
}
