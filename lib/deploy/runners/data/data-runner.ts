import { join } from 'node:path'
import { isDataRelease } from '../../../records/ota-json/data-release.ts'
import { finding, type Finding } from '../../diagnostics/finding.ts'
import { liveSuspects, programsOf } from '../../requirements/suspects.ts'
import type { Requirement } from '../../requirements/requirement.ts'
import type { Runner } from '../../runner/runner.ts'
import type { Installation, Site } from '../../spec/installation.ts'
import { mergeRunSpec, noLocalApp } from '../../spec/runspec.ts'
import { DataKeeper } from './data-keeper.ts'
import { readDataView, type DataView } from './data-link.ts'
import { DataSlots } from './data-slots.ts'
import { isDataSpec } from './data-spec.ts'

export interface DataStatus {
  /** Where other programs read a data release. Absent if none is in use. */
  readonly data?: DataView
}

/** Releases without a program, which other programs read through the link `data` in the home. */
export const dataRunner: Runner = {
  accepts: isDataRelease,
  owns: isDataSpec,
  writesToTree: false,
  // Of the operator's settings, only the environment applies to a validation command.
  createSpec: async (candidate, { env }) => mergeRunSpec(candidate, { ...noLocalApp, env }),
  requirements,
  suspects: async (app, failure) => liveSuspects(app, failure, requirements(app)),
  doctor: async (site, installed) =>
    installed === null ? [] : [await checkLink(site, installed.release)],
  async status({ disk, home }): Promise<DataStatus> {
    const data = await readDataView(disk, home.path)
    return data === null ? {} : { data }
  },
  open(context) {
    const slots = new DataSlots(context)
    const keeper = new DataKeeper(context)
    return {
      slots,
      start: async () => await keeper.maintain(),
      onFlipped: async (pointer) => await keeper.onFlipped(pointer),
      releasesInUse: async () => await keeper.releasesInUse(),
      close() {
        keeper.close()
        slots.close()
      }
    }
  }
}

function requirements(app: Installation): readonly Requirement[] {
  return programsOf(app, app.spec.validate ?? [])
}

async function checkLink({ disk, home }: Site, release: string): Promise<Finding> {
  const view = await readDataView(disk, home.path)
  if (view?.release !== release) {
    const text = `${join(home.path, 'data')} does not lead to the installed release`
    const next = 'move anything else of that name away: the node restores the link'
    return finding('data', 'fail', text, next)
  }
  const { path, closedFolder } = view
  if (closedFolder === null) return finding('data', 'ok', `every user can read ${path}`)
  const text = `other users cannot read ${path}, because they may not enter ${closedFolder}`
  return finding('data', 'warn', text, `if they need it, run: chmod o+x ${closedFolder}`)
}
