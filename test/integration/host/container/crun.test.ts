// The tests of `container.test.ts` on a host that has crun and no runc.
import { execFileSync } from 'node:child_process'
import test from 'brittle'
import { installedRuntime } from '../../../../lib/host/container/runtime.ts'
import { enterOwnNetwork } from '../../../support/own-network.ts'

/** Whiteouts hide runc. crun refuses to work beside both versions of cgroups. */
const hideRunc = `mount -t tmpfs run /run
mkdir /run/hidden
mknod /run/hidden/runc c 0 0
for folder in /usr/local/sbin /usr/local/bin /usr/sbin /usr/bin; do
  [ ! -e $folder/runc ] || mount -t overlay overlay -o lowerdir=/run/hidden:$folder $folder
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
