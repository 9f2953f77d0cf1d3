// The restricted unit of a seeder. `npm run suite -- packages --case seeder` runs it under systemd.
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import {
  planRestriction,
  privateProgramPath
} from '../../../../lib/daemon/systemd/restricted-service.ts'
import { isOutdatedUnit, seederUnit } from '../../../../lib/daemon/systemd/unit-files.ts'
import { skipWithout } from '../../../support/programs.ts'

const packaged = ['/usr/lib/upswell/runtime/bin/node', '/usr/lib/upswell/dist/bin/ota-node.js']
const modules = '/root/.nvm/v24/lib/node_modules'
const fromNvm = ['/root/.nvm/v24/bin/node', `${modules}/upswell/dist/bin/ota-node.js`]

function unitOf(program: readonly string[], home = '/var/lib/upswell/demo'): string {
  const restriction = planRestriction({ user: 'upswell-demo', home, files: [] }, program)
  return seederUnit({ name: 'demo', home, config: null, program }, restriction).text
}

const released = `# Written by \`ota-node install\`. Changes belong into a drop-in:
# systemctl edit ota-node@demo
[Unit]
Description=Upswell seeder demo
Wants=network-online.target
After=network-online.target
RequiresMountsFor=/var/lib/upswell/demo
ConditionPathExists=/usr/lib/upswell/dist/bin/ota-node.js
StartLimitIntervalSec=0

[Service]
Type=exec
ExecStart=${packaged.join(' ')} seed --home /var/lib/upswell/demo
Restart=always
RestartSec=1
RestartPreventExitStatus=2 40
SuccessExitStatus=130 143
LimitNOFILE=65536
UMask=0077
SyslogIdentifier=ota-node@demo
Environment=OTA_NODE_LOG=journal

[Install]
WantedBy=multi-user.target
`

test('the unit of a seeder that runs as root is replaced, unless it was edited', (t) => {
  const text = unitOf(packaged)
  t.ok(text.includes('\nUser=upswell-demo\n'))
  t.ok(isOutdatedUnit(released, text))
  t.ok(isOutdatedUnit(unitOf(fromNvm), text), 'of another installation')
  t.absent(isOutdatedUnit(released.replace('UMask', 'User=seeder\nUMask'), text))
  t.absent(isOutdatedUnit(text.replace('ProtectSystem=strict', 'ProtectSystem=full'), text))
})

test('what lies in a hidden or new folder is mounted', (t) => {
  const service = { user: 'upswell-demo', home: '/home/a/seeder' }
  const files = ['/home/a/seeder/own.toml', '/home/a/seeder.toml']
  const plan = planRestriction({ ...service, files }, fromNvm)
  t.alike(plan.files, ['/home/a/seeder.toml'])
  t.alike(plan.mounts, [fromNvm[0], modules])
  const inNewFolder = { ...service, files: ['/etc/upswell-test/a/seeder.toml'] }
  t.alike(planRestriction(inNewFolder, packaged).closed, ['/etc/upswell-test'])
  t.alike(planRestriction({ ...service, files: [] }, packaged).mounts, [])
})

test('a program that only its owner can read is noticed', async (t) => {
  const root = join(await t.tmp(), 'upswell')
  const program = ['/bin/sh', join(root, 'dist/bin/ota-node.js')]
  mkdirSync(root)
  chmodSync(root, 0o755)
  t.is(privateProgramPath(program), null)
  chmodSync(root, 0o700)
  t.is(privateProgramPath(program), root)
})

test('systemd accepts the unit, and rates its exposure as low', async (t) => {
  if (skipWithout(t, 'systemd-analyze')) return
  const path = join(await t.tmp(), 'ota-node@demo.service')
  const analyze = (text: string, ...args: string[]) => {
    writeFileSync(path, text)
    return spawnSync('systemd-analyze', [...args, path], { encoding: 'utf8' })
  }
  const text = unitOf(['/bin/sh', fromNvm[1]!], '/srv/a:b 100% $HOME')
  const { stderr } = analyze(text, 'verify')
  t.absent(stderr.includes('ota-node@'), stderr)
  const rating = ['security', '--offline=true', '--threshold=25']
  t.is(analyze(text, ...rating).status, 0)
  t.not(analyze(released, ...rating).status, 0, 'unlike the earlier unit')
})
