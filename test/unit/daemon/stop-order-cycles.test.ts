import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { databasesBefore } from '../../../lib/daemon/systemd/stop-order.ts'
import { databaseUnits } from '../../../lib/daemon/systemd/unit-files.ts'
import { writeTree } from '../../support/core/artifact/trees.ts'

const afterNode = '[Unit]\nAfter=ota-node@shop.service\n'
const packaged = {
  'usr/lib/systemd/system/mariadb.service': '',
  'usr/lib/systemd/system/redis-server.service': '',
  'usr/lib/systemd/system/pgbouncer.service': '[Unit]\nAfter=postgresql.service\n',
  'usr/lib/systemd/system/docker.service': '[Unit]\nAfter=containerd.service\n'
}

for (const [unit, text, expected] of [
  ['mariadb.service', afterNode, 'mysql mariadb'],
  ['redis-server.service', afterNode, 'redis redis-server'],
  ['redis.service', afterNode, 'redis redis-server'],
  ['postgresql.service', afterNode, 'postgresql pgbouncer'],
  ['containerd.service', afterNode, 'docker'],
  ['docker.socket', afterNode, 'docker'],
  ['ota-node@.service', '[Unit]\nBefore=memcached.service\n', 'memcached']
] as const) {
  test(`an operator's order for ${unit} does not become a cycle`, async (t) => {
    const root = await t.tmp()
    const folder = join(root, 'etc/systemd/system')
    await writeTree(root, { ...packaged, [`etc/systemd/system/${unit}.d/own.conf`]: text })
    symlinkSync('mariadb.service', join(root, 'usr/lib/systemd/system/mysql.service'))
    symlinkSync(
      join(root, 'usr/lib/systemd/system/redis-server.service'),
      `${folder}/redis.service`
    )
    const kept = await databasesBefore({ name: 'shop', folder, allowActivate: [] })
    const left = databaseUnits.filter((one) => !kept.includes(one))
    t.is(left.join(' ').replaceAll('.service', ''), expected)
  })
}

for (const place of ['usr/lib/systemd/system', 'run/systemd/generator.late']) {
  test(`a unit in ${place} that starts last does not become a cycle`, async (t) => {
    const root = await t.tmp()
    await writeTree(root, {
      'etc/systemd/system/ota-node@shop.service': '',
      [`${place}/docker.service`]: '[Unit]\nAfter=multi-user.target\n'
    })
    const folder = join(root, 'etc/systemd/system')
    const kept = await databasesBefore({ name: 'shop', folder, allowActivate: [] })
    t.alike(
      databaseUnits.filter((one) => !kept.includes(one)),
      ['docker.service']
    )
  })
}
