// Generation of systemd units, checked as text and with systemd-analyze.
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { chmod, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import test from 'brittle'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { numericAddress } from '../../../../lib/daemon/systemd/socket-address.ts'
import {
  databaseUnits,
  isOutdatedUnit,
  isUnitOf,
  serviceUnit,
  unitFiles,
  type UnitOptions
} from '../../../../lib/daemon/systemd/unit-files.ts'
import { skipTest } from '../../../support/skip.ts'

const demo: UnitOptions = {
  name: 'demo',
  home: '/var/lib/upswell/demo',
  config: '/etc/upswell/demo.toml',
  program: ['/usr/bin/ota-node'],
  sockets: [],
  log: 'journal'
}

const expected = `# Written by \`ota-node install\`. Changes belong into a drop-in:
# systemctl edit ota-node@demo
[Unit]
Description=Upswell node demo
Wants=network-online.target
After=network-online.target
# At a shutdown, these stop only after the app has finished its jobs.
After=${databaseUnits.join(' ')}
RequiresMountsFor=/var/lib/upswell/demo /etc/upswell/demo.toml
ConditionPathExists=/usr/bin/ota-node
StartLimitIntervalSec=0

[Service]
Type=notify
NotifyAccess=all
TimeoutStartSec=infinity
ExecStart=/usr/bin/ota-node run --home /var/lib/upswell/demo --config /etc/upswell/demo.toml
Restart=always
RestartSec=1
RestartPreventExitStatus=2 40
SuccessExitStatus=130 143
# SIGTERM to the launcher alone, which lets the app finish first.
KillMode=mixed
TimeoutStopSec=3700
# One process that needed too much memory must not end the others.
OOMPolicy=continue
# The launcher makes control groups for the app, and drops its rights: no User= here.
Delegate=yes
LimitNOFILE=1048576
UMask=0077
ExecReload=/bin/sh -c 'kill -USR2 $MAINPID'
SyslogIdentifier=ota-node@demo
Environment=OTA_NODE_LOG=journal

[Install]
WantedBy=multi-user.target
`

function refused(unit: Partial<UnitOptions>): string {
  try {
    unitFiles({ ...demo, ...unit })
    return 'accepted'
  } catch (error) {
    if (isOtaError(error)) return error.code
    throw error
  }
}

test('the service unit has the expected text', (t) => {
  t.alike(unitFiles(demo), [{ file: 'ota-node@demo.service', text: expected }])
  const plain = unitFiles({ ...demo, config: null })[0]?.text ?? ''
  t.ok(plain.includes('run --home /var/lib/upswell/demo\n'))
})

function execStart(home: string): string | undefined {
  const [service] = unitFiles({ ...demo, home, config: null })
  return /^ExecStart=(.*)$/m.exec(service?.text ?? '')?.[1]
}

test('paths are quoted and escaped', (t) => {
  t.is(execStart('/srv/a b'), '/usr/bin/ota-node run --home "/srv/a b"')
  t.is(execStart('/srv/50%'), '/usr/bin/ota-node run --home /srv/50%%')
  t.is(execStart('/srv/$HOME'), '/usr/bin/ota-node run --home /srv/$$HOME')
  t.is(execStart('/srv/"x\\'), '/usr/bin/ota-node run --home "/srv/\\"x\\\\"')
})

test('unsafe names, paths and addresses are refused', (t) => {
  for (const name of ['', 'a b', '../x', 'a/b', '%i', 'a@b', '-x']) t.is(refused({ name }), 'USAGE')
  t.is(refused({ home: '/srv/a\nExecStart=/bin/sh' }), 'USAGE')
  t.is(refused({ program: ['/usr/bin/x\n'] }), 'USAGE')
  const socket = (name: string, address: string) => refused({ sockets: [{ name, address }] })
  t.is(socket('http', '0.0.0.0:80'), 'accepted')
  t.is(socket('http', '[::1]:80'), 'accepted')
  for (const address of ['localhost:80', '127.0.0.1:0', '127.0.0.1:65536', '::1:80'])
    t.is(socket('http', address), 'USAGE', address)
  t.is(socket('ht tp', '0.0.0.0:80'), 'USAGE')
  t.is(socket('http', '0.0.0.0:80\nExecStart=x'), 'USAGE')
})

test('sockets are separate units that start the service', (t) => {
  const sockets = [
    { name: 'http', address: '0.0.0.0:8080' },
    { name: 'rpc', address: '127.0.0.1:9000' }
  ]
  const files = unitFiles({ ...demo, sockets })
  const names = files.map(({ file }) => file)
  t.alike(names, ['ota-node@demo.service', 'ota-node@demo_http.socket', 'ota-node@demo_rpc.socket'])
  t.ok(files[0]?.text.includes('Sockets=ota-node@demo_http.socket ota-node@demo_rpc.socket\n'))
  const text = files[1]?.text ?? ''
  for (const line of ['ListenStream=0.0.0.0:8080', 'FileDescriptorName=http'])
    t.ok(text.includes(`\n${line}\n`), line)
  t.ok(text.includes('Service=ota-node@demo.service'))
  t.ok(names.every((file) => isUnitOf(file, 'demo')))
  for (const file of ['ota-node@demo2.service', 'ota-node@demo2_http.socket', 'x.service'])
    t.absent(isUnitOf(file, 'demo'), file)
})

test('a host name that does not resolve is reported', async (t) => {
  const address = numericAddress('db:80', () => Promise.reject(new Error('ENOTFOUND')))
  await t.exception(address, /cannot resolve "db"/)
})

function textOf(root: string): string {
  return serviceUnit({ ...demo, program: [`${root}/node`, `${root}/dist/bin/ota-node.js`] }).text
}

test('a unit of an earlier version is replaceable unless it was edited', (t) => {
  const previous = expected
    .replaceAll(/^(?:RequiresMounts|Condition|Notify|TimeoutStart|ExecReload|Syslog|Env).*\n/gm, '')
    .replace('Type=notify', 'Type=exec')
  const earlier = previous.replace(/^Success.*\n/m, '').replace('3700', '60')
  t.ok(isOutdatedUnit(previous, expected))
  t.ok(isOutdatedUnit(earlier, expected))
  t.ok(isOutdatedUnit(textOf('/opt/my tools'), textOf('/usr/lib/upswell')), 'another installation')
  t.ok(isOutdatedUnit(earlier.replace('1048576', '65536'), expected), 'the former limit on files')
  t.absent(isOutdatedUnit(earlier.replace('1048576', '1024'), expected))
})

test('the units pass systemd-analyze verify', async (t) => {
  const program = '/usr/bin/systemd-analyze'
  if (!existsSync(program)) return skipTest(t, 'no systemd-analyze on this machine')
  const root = await t.tmp()
  const ota = join(root, 'ota node')
  await writeFile(ota, '#!/bin/sh\n')
  await chmod(ota, 0o755)
  const folder = join(root, 'units')
  await mkdir(folder)
  const sockets = [
    { name: 'http', address: await numericAddress('localhost:8080') },
    { name: 'rpc', address: await numericAddress('[::1]:9000') }
  ]
  const files = unitFiles({ ...demo, program: [ota], home: '/srv/100% $HOME "x"', sockets })
  for (const { file, text } of files) await writeFile(join(folder, file), text)
  const env = { ...process.env, SYSTEMD_UNIT_PATH: `${folder}:` }
  const paths = files.map(({ file }) => join(folder, file))
  const { stderr } = await promisify(execFile)(program, ['verify', ...paths], { env })
  t.absent(stderr.includes('ota-node@'), stderr)
})

test('the unit is ordered after the disk of persist/, and does not require it', (t) => {
  const { text } = serviceUnit({ ...demo, persistMount: '/mnt/my-disk/é 1' })
  const order = '# The disk of persist/\nAfter=mnt-my\\x2ddisk-\\xc3\\xa9\\x201.mount\n'
  t.is(text, expected.replace('ConditionPathExists', `${order}$&`))
  t.ok(
    isOutdatedUnit(expected, text) && isOutdatedUnit(text, expected),
    'either can replace the other'
  )
  const edited = expected.replace('ConditionPathExists', 'After=srv-data.mount\n$&')
  t.absent(isOutdatedUnit(edited, expected), "an operator's own order is not overwritten")
})
