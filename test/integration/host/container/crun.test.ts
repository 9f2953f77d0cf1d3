// The tests of `container.test.ts` on a host that has crun under the name runc.
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import test from 'brittle'
import { installedRuntime } from '../../../../lib/host/container/runtime.ts'
import { enterOwnNetwork } from '../../../support/own-network.ts'

/** Links to crun hide runc. crun refuses to work beside both versions of cgroups. */
const hideRunc = `mount -t tmpfs run /run
mkdir /run/hidden
ln -s "$(command -v crun)" /run/hidden/runc
for folder in /usr/local/sbin /usr/local/bin /usr/sbin /usr/bin; do
  [ ! -e $folder/runc ] && [ $folder != /usr/local/sbin ] || mount -t overlay overlay -o lowerdir=/run/hidden:$folder $folder
done
[ ! -d /sys/fs/cgroup/unified ] || umount /sys/fs/cgroup/unified`

const skip = !enterOwnNetwork(['busybox', 'crun'])
if (!skip) {
  execFileSync('sh', ['-ec', hideRunc])
  await import('./container.test.ts')
}

test('crun stands in for runc', { skip }, (t) => {
  t.is(installedRuntime(), 'crun')
})

test('crun under its own name does not let a node run images', { skip }, (t) => {
  mkdirSync('/run/only-crun')
  writeFileSync('/run/only-crun/crun', '')
  t.is(installedRuntime(['/run/only-crun']), null)
})
