import test from 'brittle'
import { noop } from '../../../lib/core/base/noop.ts'
import type { ReleaseInfo } from '../../../lib/library/subscribe/subscribe-types.ts'
import { BundledVersion } from '../../../lib/library/updater/bundled-version.ts'
import { afterInstaller, emptyState } from '../../../lib/library/updater/state.ts'
import type { UpdaterOptions } from '../../../lib/library/updater/types.ts'

test('a revision is newer than its bundled version on stable, and a pre-release elsewhere', (t) => {
  for (const [channel, version, label, isNewer] of [
    ['stable', '1.2.3', '1.2.3-2', true],
    ['stable', '1.2.3-rc.1', '1.2.3-2', true],
    ['stable', '1.2.3-r9', '1.2.3-r10', true],
    ['stable', '1.2.3-1ubuntu2', '1.2.3-2', true],
    ['stable', '1.2.3-10', '1.2.3-2', false],
    ['stable', '1.2.4', '1.2.3-2', false],
    // An unpublished installer may be a pre-release.
    ['stable', '1.2.3-2', '1.2.3', true],
    ['beta', '1.2.3', '1.2.3-2', false]
  ] as const) {
    const options = { version, channel, log: noop } as unknown as UpdaterOptions
    const release = { id: 'a', label, channel } as ReleaseInfo
    const offer = { status: 'available', release, reason: '' } as const
    const result = new BundledVersion(options, noop).protect(offer, [release])
    const current = { id: 'a', label, channel, confirmedMs: 1 }
    const state = afterInstaller({ ...emptyState('network'), current }, options)
    t.alike(
      [result === offer, state.current === current],
      [isNewer, isNewer],
      `${version} ${label}`
    )
  }
})

test('an installer judges a download by the channel that it came from', (t) => {
  for (const [source, channel, label, version, isKept] of [
    ['beta', 'stable', '1.2.0-1', '1.2.0', false],
    ['beta', 'stable', '1.2.1-1', '1.2.0', true],
    ['stable', 'beta', '1.2.0-1', '1.2.0', true],
    // Stored by an earlier version.
    [undefined, 'stable', '1.2.0-1', '1.2.0', false],
    [undefined, 'stable', '1.2.0-10', '1.2.0-2', true],
    [undefined, 'stable', '1.2.0-r10', '1.2.0-r9', true],
    [undefined, 'stable', '1.2.0-1ubuntu2', '1.2.0', true]
  ] as const) {
    const current = { id: 'a', label, channel: source, confirmedMs: 1 }
    const state = afterInstaller({ ...emptyState('network'), current }, { version, channel })
    t.is(state.current === current, isKept, `${label} from ${source}, installing ${version}`)
  }
})
