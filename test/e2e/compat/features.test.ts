import test from 'brittle'
import { assertContract } from '../../support/compat/contract.ts'
import { current, lastRelease, released } from './builds.ts'
import { readFeatures, runFeatures } from './features.ts'
import { Workspace } from './workspace.ts'

test(
  'analysis, data releases and the updater keep their output and files, and the last release opens them',
  { timeout: 540_000 },
  async (t) => {
    const w = new Workspace()
    t.teardown(() => w.close())
    await runFeatures(w, current)
    assertContract(t, `${lastRelease.fixtures}features.json`, w.seen.contract())

    const stored = await readFeatures(w, await released(lastRelease))
    t.is(await w.app('node', '/'), 'web-2', 'the old daemon runs the app')
    t.ok(stored['data']?.includes('[]=site-2'), 'it serves the data')
    t.ok(stored['updater']?.includes('file=app-2'), 'the old updater starts the current version')
    t.ok(stored['updater rollback']?.includes('label=app-1'), 'and can roll back')
    t.alike(
      stored['unreadable files']?.filter((entry) => entry.includes('=')),
      ['found=none'],
      'it reads every file'
    )
  }
)
