/** Upgrades and rolls back services that systemd manages, through `activate`. */
import assert from 'node:assert/strict'
import { realpathSync, writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { writeTree } from '../../support/core/artifact/trees.ts'
import { repoRoot } from '../../support/paths.ts'
import type { CaseContext } from '../install/matrix.ts'
import { until } from '../platforms/foreign-node.ts'
import { networkFlags } from '../platforms/signer.ts'
import { Container } from './machine.ts'

const withKey = '--yes --passphrase-fd 3 3<passphrase'
const [shopPort, nginxPort] = [8_080, 8_081]

/** The working tree is mounted, so that no package has to be built. */
const mounts = {
  '/opt/upswell': repoRoot,
  '/usr/local/bin/node': realpathSync(process.execPath),
  '/usr/sbin/nginx': '/usr/sbin/nginx'
}

const prepareMachine = `apt-get install --yes libatomic1
  for name in ota-node ota-publish; do
    printf '#!/bin/sh\\nexec node /opt/upswell/dist/bin/%s.js "$@"\\n' $name > /usr/local/bin/$name
    chmod +x /usr/local/bin/$name
  done
  mkdir -p /etc/nginx /var/log/nginx /var/lib/nginx
  echo 'pid /run/nginx.pid; events {} http { include /var/lib/upswell/demo-web/data/*.conf; }' \\
    > /etc/nginx/nginx.conf
  cp units/nginx.service /etc/systemd/system
  systemctl enable --now nginx`

const units = {
  'shop.service': `[Service]
ExecStart=/usr/local/bin/node /var/lib/upswell/demo/data/server.cjs
User=nobody
Restart=always
[Install]
WantedBy=multi-user.target
`,
  'nginx.service': `[Service]
Type=forking
PIDFile=/run/nginx.pid
ExecStart=/usr/sbin/nginx
[Install]
WantedBy=multi-user.target
`
}

/** Null if nothing answers. */
async function page(port: number): Promise<string | null> {
  return await new Promise<string>((resolve, reject) => {
    const options = { host: '127.0.0.1', port, agent: false, signal: AbortSignal.timeout(10_000) }
    get(options, (response) => resolve(text(response))).on('error', reject)
  }).catch(() => null)
}

class Services {
  readonly machine: Container
  readonly #folder: string

  constructor(context: CaseContext) {
    this.machine = new Container(context, mounts)
    this.#folder = context.folder
  }

  /** The output of a command that must fail. */
  async refused(command: string): Promise<string> {
    return await this.machine.sh(`if ${command} 2>&1; then exit 1; fi`)
  }

  /** Returns the command that releases it. */
  async shop(version: number, { crashes = false } = {}): Promise<string> {
    const server = `if (${crashes}) process.exit(1)
      require('node:http').createServer((_, response) => response.end('${version}'))
        .listen(${shopPort}, '127.0.0.1')`
    const fields = {
      activate: { run: ['systemctl', 'restart', 'shop'] },
      startTimeout: crashes ? 2 : 60
    }
    return await this.#release(`shop-${version}`, shopPort, fields, { 'server.cjs': server })
  }

  async site(version: number, directive = `return 200 "${version}"`): Promise<string> {
    const conf = `server { listen 127.0.0.1:${nginxPort}; ${directive}; }`
    const fields = { activate: { run: ['nginx', '-s', 'reload'] } }
    const command = await this.#release(`web-${version}`, nginxPort, fields, { 'site.conf': conf })
    return `${command} --channel web`
  }

  async mainPid(unit: string): Promise<string> {
    return await this.machine.sh(`systemctl show --value --property MainPID ${unit}`)
  }

  async untilSettled(service: string, port: number, version: number): Promise<void> {
    await this.machine.untilStatus(
      `ota-node status --service ${service}`,
      `version ${version} of ${service}`,
      ({ state, running, machine }) =>
        state === 'idle' &&
        running?.label.endsWith(`-${version}`) === true &&
        machine?.service?.health === 'well'
    )
    await until(`version ${version} to be served`, async () => (await page(port)) === `${version}`)
  }

  async #release(
    label: string,
    port: number,
    fields: object,
    files: Readonly<Record<string, string>>
  ): Promise<string> {
    const listen = [{ name: 'http', default: `127.0.0.1:${port}` }]
    const ota = { ota: 1, name: 'demo', listen, health: { probe: { http: 'http:/' } }, ...fields }
    await writeTree(join(this.#folder, label), { ...files, 'ota.json': JSON.stringify(ota) })
    return `ota-publish release ${label} --label ${label} --plan fast --timeout 3m ${withKey}`
  }
}

async function checkUnit(services: Services, { log }: CaseContext): Promise<void> {
  const { machine } = services
  const refusal = await services.refused('ota-node setup demo.invite')
  const [remedy = ''] = /ota-node setup .*--allow-activate '[^']*'/.exec(refusal) ?? []
  assert.match(remedy, /'systemctl restart shop'$/, refusal)
  assert.match(await services.refused(remedy), /host fault: the unit shop.service is not installed/)
  await machine.sh('cp units/shop.service /etc/systemd/system; systemctl enable shop')
  await services.untilSettled('demo', shopPort, 1)
  log('setup names the missing permission and unit, and the node installs once both are there')

  await machine.sh(`${await services.shop(2)} --wait`)
  await services.untilSettled('demo', shopPort, 2)
  const pid = await services.mainPid('shop')
  await machine.sh('systemctl restart ota-node@demo')
  await services.untilSettled('demo', shopPort, 2)
  assert.equal(await services.mainPid('shop'), pid, 'a restart of the node leaves the unit')
  log('the unit is upgraded, and outlasts a restart of the node')

  // The unit reaches its start limit, so that systemd refuses the first restarts of the rollback.
  await services.refused(`${await services.shop(3, { crashes: true })} --wait`)
  await services.untilSettled('demo', shopPort, 2)
  assert.match(
    await services.refused('ota-node status'),
    /probe: GET 127.0.0.1:8080\/: .*ECONNREFUSED/
  )
  log('a release that crashes halts the rollout, and the unit is rolled back')

  await machine.sh(`${await services.shop(4)} --wait`)
  await services.untilSettled('demo', shopPort, 4)
  await machine.sh('ota-node rollback')
  await services.untilSettled('demo', shopPort, 2)
  log('ota-node rollback restarts the unit on the previous files')
}

async function checkNginx(services: Services, { log }: CaseContext): Promise<void> {
  const { machine } = services
  const pid = await services.mainPid('nginx')
  await machine.sh(`ota-node setup demo.invite --channel web --allow-activate 'nginx -s reload'
    ${await services.site(1)} --seeds 1`)
  await services.untilSettled('demo-web', nginxPort, 1)
  await machine.sh(`${await services.site(2)} --wait`)
  await services.untilSettled('demo-web', nginxPort, 2)
  await services.refused(`${await services.site(3, 'no_such_directive')} --wait`)
  await services.untilSettled('demo-web', nginxPort, 2)
  assert.match(await services.refused('ota-node status --service demo-web'), /unknown directive/)
  assert.equal(await services.mainPid('nginx'), pid)
  log('nginx reloads a good configuration, and keeps it after a bad one')
}

/** Needs nginx, `prepareContainers`, and a network namespace in which no other case runs. */
export async function activateScenario(context: CaseContext): Promise<void> {
  const { folder, log } = context
  writeFileSync(join(folder, 'passphrase'), 'a test passphrase\n')
  await writeTree(join(folder, 'units'), units)
  const services = new Services(context)
  const { machine } = services
  await machine.use(async () => {
    // With many slots, two services rarely draw the same one.
    const init = networkFlags('demo', 49_911).join(' ').replace('--slots 9', '--slots 1000')
    await machine.sh(`${prepareMachine}
      ota-publish init ${init} ${withKey}
      ${await services.shop(1)} --alone
      systemd-run --setenv HOME=/root /usr/local/bin/ota-publish seed`)
    await checkUnit(services, context)
    await checkNginx(services, context)

    await machine.shutDown()
    await machine.boot()
    await services.untilSettled('demo', shopPort, 2)
    await services.untilSettled('demo-web', nginxPort, 2)
    const journal = await machine.sh('journalctl --boot --unit shop --output cat')
    assert.equal(journal.match(/^Started/gm)?.length, 1, journal)
    log('after a reboot, systemd starts both services and the node only watches')
  })
}
