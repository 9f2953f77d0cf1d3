import { mkdirSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import test from 'brittle'
import { makeArtifact } from '../../../support/core/statements.ts'
import { LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'
import {
  platform,
  socketTimeout,
  subscribeTo
} from '../../../support/library/subscription-helpers.ts'
import { codeOf } from '../../../support/error-code.ts'

test('fetch follows the umask and replaces only unmodified releases', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const first = await publisher.release(1, { 'public/page': 'one', old: '' })
  const second = await publisher.release(2, { 'public/page': 'two' })
  const unseeded = await publisher.publish(3, [makeArtifact(1, platform)])
  const umask = process.umask(0o027)
  t.teardown(() => void process.umask(umask))
  const path = (name: string): string => publisher.folder(`app/${name}`)
  const page = (name: string): string => readFileSync(path(`${name}/public/page`), 'utf8')
  const subscription = subscribeTo(t, publisher, { folder: path('state') })
  while (subscription.releases().length < 3) await subscription.once('release')

  await Promise.all([1, 2].map(() => subscription.fetch(first.name, path('site/'))))
  const modes = ['', 'site', 'site/public', 'site/public/page', 'state'].map(
    (name) => statSync(path(name)).mode & 0o777
  )
  t.alike(modes, [0o750, 0o750, 0o750, 0o440, 0o700])

  const signal = AbortSignal.timeout(200)
  t.not(await codeOf(subscription.fetch(unseeded.name, path('site'), { signal })), null)
  t.is(page('site'), 'one', 'an interrupted fetch changes nothing')
  symlinkSync('site', path('link'))
  await subscription.fetch(second.name, path('link'))
  t.alike([page('site'), readdirSync(path('site'))], ['two', ['public']])

  writeFileSync(path('site/notes'), 'mine')
  t.is(await codeOf(subscription.fetch(first.name, path('site'))), 'USAGE')
  t.is(await codeOf(subscription.fetch(first.name, path('site/notes'))), 'USAGE')
  t.is(readFileSync(path('site/notes'), 'utf8'), 'mine')
  mkdirSync(path('empty'))
  await subscription.fetch(first.name, path('empty'))
  t.is(page('empty'), 'one')
  t.alike(readdirSync(path('')), ['empty', 'link', 'site', 'state'], 'nothing is left behind')
})
