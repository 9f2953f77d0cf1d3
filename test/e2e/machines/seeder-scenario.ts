/** Sets up seeders under systemd, and takes root away from one that an earlier version set up. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { realpathSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { writeTree } from '../../support/core/artifact/trees.ts'
import { repoRoot } from '../../support/paths.ts'
import type { CaseContext } from '../install/matrix.ts'
import { until } from '../platforms/foreign-node.ts'
import { networkFlags } from '../platforms/signer.ts'
import { Container } from './machine.ts'

const withKey = '--yes --passphrase-fd 3 3<passphrase'
const loopback = '--bootstrap none --host 127.0.0.1'
const node = realpathSync(process.execPath)

/** The working tree is mounted where the package is, and where nvm would install it for root. */
export const workingTreeMounts = {
  '/usr/lib/upswell/tree': repoRoot,
  '/usr/lib/upswell/runtime/bin/node': node,
  '/root/.nvm/upswell': repoRoot,
  '/root/.nvm/bin/node': node
}
const fromRootsHome = '/root/.nvm/bin/node /root/.nvm/upswell/dist/bin/ota-node.js'

export const installWorkingTree = `apt-get install --yes libatomic1
  for name in ota-node ota-publish; do
    printf '#!/bin/sh\\nexec /usr/lib/upswell/runtime/bin/node /usr/lib/upswell/tree/dist/bin/%s.js "$@"\\n' $name > /usr/bin/$name
    chmod +x /usr/bin/$name
  done
  ln -s /usr/lib/upswell/runtime/bin/node /usr/bin
  echo 'a passphrase for a test' > passphrase`

const prepareMachine = `${installWorkingTree}
  ota-publish init ${networkFlags('demo', 49_911).join(' ')} ${withKey}
  install -m 600 demo.invite /root`

/** Like the package's script, with a stand-in for the helper that a minimal system lacks. */
const upgradePackage = `cd /usr/lib/upswell/tree/scripts/package/files/debian
  (cat services.sh postinst.sh) | sed s/deb-systemd-invoke/systemctl/ | sh -s configure 0.18.0`

async function mainPid(machine: Container, name: string): Promise<string> {
  return await machine.sh(`systemctl show --value --property MainPID ota-node@${name}`)
}

async function userOf(machine: Container, name: string): Promise<string> {
  return await machine.sh(`stat -c %U /proc/${await mainPid(machine, name)}`)
}

async function listensOn443(machine: Container): Promise<boolean> {
  return (await machine.sh('cat /proc/net/tcp')).includes('0100007F:01BB 00000000:0000 0A')
}

async function checkMigration(machine: Container, { log }: CaseContext): Promise<void> {
  // With another folder in its home, a seeder gets the unit of earlier versions.
  const home = '/var/lib/upswell/demo-seeder'
  const setup = `ota-node setup /root/demo.invite --seed ${loopback} --tcp 443`
  const first = await machine.sh(`mkdir -p ${home}/photos; ${setup} 2>&1; rmdir ${home}/photos`)
  assert.match(first, /runs as root, because its user would also get .*photos/)
  assert.equal(await userOf(machine, 'demo-seeder'), 'root')
  const [address = ''] = /tcp:\S+/.exec(first) ?? []
  const journal = 'journalctl -u ota-node@demo-seeder'
  assert.match(await machine.sh(journal), /runs as root; to change that, run: ota-node setup/)
  await machine.sh(`ota-publish release app --seeds 1 --peers '${address}' ${withKey}`)

  assert.ok((await machine.sh(upgradePackage)).includes(address), 'the address is unchanged')
  assert.equal(await userOf(machine, 'demo-seeder'), 'upswell-demo-seeder')
  await machine.sh(`ota-node setup demo.invite ${loopback} --peers '${address}' --timeout 90s`)
  log('the package gives a seeder a user; it still serves its releases, on port 443')

  await machine.sh(`mkdir ${home}/photos; ${setup}`)
  assert.equal(await userOf(machine, 'demo-seeder'), 'upswell-demo-seeder')
  // This drop-in stands for any setting with which the seeder cannot start.
  const dropIns = '/etc/systemd/system/ota-node@demo-seeder.service.d'
  const refusal = await machine.sh(`mkdir ${dropIns}
    printf '[Service]\\nExecStartPre=/bin/sh -c "! grep 49999 ${home}/ota-node.toml"' > ${dropIns}/a.conf
    if ${setup} --port 49999 2>&1; then exit 1; fi`)
  assert.match(refusal, /previous unit and settings were put back/)
  await until('the seeder to listen again', async () => await listensOn443(machine))
  log('a seeder does not get root back, and a setting that stops it is undone')
}

async function checkTakenPort(machine: Container, { log }: CaseContext): Promise<void> {
  await machine.sh('systemctl stop ota-node@demo-seeder')
  const other = createServer((socket) => socket.destroy())
  await once(other.listen(443, '127.0.0.1'), 'listening')
  let pid: string
  try {
    await machine.sh('systemctl start ota-node@demo-seeder')
    pid = await mainPid(machine, 'demo-seeder')
    const journal = async (): Promise<string> => await machine.sh(`journalctl _PID=${pid}`)
    await until('the seeder to start', async () => (await journal()).includes('seeding at'))
    assert.match(await journal(), /cannot listen on 127.0.0.1:443 \(TCP\): EADDRINUSE/)
    const [address] = /(?<=seeding at )\S+/.exec(await journal()) ?? []
    await machine.sh(`ota-publish nodes --peers '${address}'`)
  } finally {
    await once(other.close(), 'close')
  }
  await until('the seeder to take the port', async () => await listensOn443(machine))
  assert.equal(await mainPid(machine, 'demo-seeder'), pid)
  log('a seeder whose port is taken serves over UDP, and takes the port once it is free')
}

async function checkHiddenPaths(machine: Container, { log }: CaseContext): Promise<void> {
  const paths = `--home '/srv/closed/a:b 100%' --config /etc/closed/seeder.toml`
  await machine.sh(`mkdir -m 700 /srv/closed; echo secret > /srv/closed/other
    ${fromRootsHome} setup demo.invite --seed --service second ${paths} ${loopback} --port 49950`)
  assert.equal(await userOf(machine, 'second'), 'upswell-second')
  const inside = `nsenter --mount --target ${await mainPid(machine, 'second')}`
  assert.equal(await machine.sh(`${inside} ls -A /srv/closed`), 'a:b 100%')
  assert.equal(await machine.sh(`${inside} ls -A /root`), '.nvm')
  await machine.sh(`if ${inside} touch /var/lib/upswell/x; then exit 1; fi`)
  await machine.sh(`if ${inside} touch /etc/closed/seeder.toml; then exit 1; fi`)
  log("a seeder runs from root's folder, and sees no other file there")

  await machine.sh(`mkdir /etc/systemd/system/ota-node@second.service.d
    printf '[Service]\\nUser=nobody\\n' > /etc/systemd/system/ota-node@second.service.d/user.conf
    ${fromRootsHome} setup --seed --service second`)
  assert.equal(await userOf(machine, 'second'), 'nobody')
  log('a drop-in can name another user')
}

export async function seederScenario(context: CaseContext): Promise<void> {
  await withWorkingTree(context, async (machine) => {
    await checkMigration(machine, context)
    await checkTakenPort(machine, context)
    await checkHiddenPaths(machine, context)
  })
}

/** Boots a machine that runs the working tree, and has a network and the folder of an app. */
export async function withWorkingTree(
  context: CaseContext,
  scenario: (machine: Container) => Promise<void>
): Promise<void> {
  const machine = new Container(context, workingTreeMounts)
  await writeTree(join(context.folder, 'app'), {
    'ota.json': JSON.stringify({
      ota: 1,
      name: 'demo',
      version: '1.0.0',
      start: ['node', 'server.cjs'],
      listen: [{ name: 'http', default: '127.0.0.1:8080' }],
      health: { probe: { http: 'http:/' } },
      handover: { class: 'overlap', proxy: 'bytes', warm: 2, observe: 2 },
      state: { class: 'none' }
    }),
    'server.cjs': `require('node:http').createServer((_, response) => response.end('1'))
      .listen(process.env.PORT, '127.0.0.1')`
  })
  await machine.use(async () => {
    await machine.sh(prepareMachine)
    await scenario(machine)
  })
}
