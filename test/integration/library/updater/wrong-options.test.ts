import { readdirSync } from 'node:fs'
import test from 'brittle'
import { subscribe } from '../../../../lib/index.ts'
import { check, openUpdater } from '../../../../lib/library/updater/index.ts'
import { offlineOptions } from '../../../support/library/installed-folder.ts'

test('an unknown option, an `installer` that is no version, or an old store is refused', async (t) => {
  const folder = await t.tmp()
  for (const [wrong, message] of [
    [{ chanel: 'beta' }, /unknown option "chanel"/],
    [{ installer: 'deb' }, /"installer" must be a version/],
    [{ store: { storage: {} } as never }, /Corestore of version 7\.7\.0 or later/]
  ] as const) {
    const options = { ...offlineOptions, folder, ...wrong }
    await t.exception(() => subscribe(options), message)
    await t.exception(openUpdater(options), message)
    await t.exception(check(options), message)
  }
  t.alike(readdirSync(folder), [])
})
