import test from 'brittle'
import { installRemedy } from '../../../../lib/host/system/install-command.ts'

const remedy = (manager: string, name: string): string =>
  installRemedy(name, (program) => program === manager)

test("a remedy uses the machine's package manager and its names", (t) => {
  t.is(remedy('apt', 'iproute2'), 'install it: apt install iproute2')
  t.is(remedy('dnf', 'iproute2'), 'install it: dnf install iproute')
  t.is(
    remedy('dnf', 'runc'),
    'install it: dnf install crun && ln -s /usr/bin/crun /usr/local/bin/runc'
  )
  t.is(remedy('none', 'slirp4netns'), 'install the package slirp4netns')
})
