// Before 0.33.0, `installer` was an unknown option, which a program could use for anything.
import { join } from 'node:path'
import test from 'brittle'
import { bareProject, runScript } from '../../../support/library/bare.ts'
import { installVersions, offlineOptions } from '../../../support/library/installed-folder.ts'
import { socketTimeout } from '../../../support/library/subscription-helpers.ts'

test('an `installer` that is no version is ignored with a warning', socketTimeout, async (t) => {
  const project = await bareProject(t)
  const folder = join(project, 'updates')
  installVersions(folder, 'confirmed')
  const options = { ...offlineOptions, folder, installer: 'deb' }
  const source = `import { subscribe } from 'upswell'
    import { openUpdater } from 'upswell/updater'
    const updater = await openUpdater(${JSON.stringify({ ...options, background: false })})
    console.log((await updater.check()).status)
    await updater.close()
    await subscribe(${JSON.stringify({ ...options, folder: join(project, 'own') })}).close()`
  const { lines, stderr, end } = await runScript(project, source, process.execPath)
  t.alike([lines, end], [['offline'], 0], stderr)
  t.is(stderr.match(/ignores the option "installer"/g)?.length, 2)
})
