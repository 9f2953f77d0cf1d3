/** Takes images from a registry, with the suggested `ota.json`, through an upgrade, a rollback and a reboot. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { httpGet, startLoad } from '../../support/host/http-load.ts'
import type { Cluster } from '../acceptance/cluster.ts'
import { Postgres } from '../acceptance/production/postgres.ts'
import type { CaseContext } from '../install/matrix.ts'
import { isOpenFromFar, nearAddress, withFarMachine } from './far-machine.ts'
import { buildImage, output, podman } from './podman.ts'
import { untilRunning, saveSuggestion, withCluster, writeFastPlan } from './site.ts'

/** The port of each folder of `fixtures/images`. */
const realApps = { next: 3000, django: 8000, worker: null } as const
type AppName = keyof typeof realApps

const registry = '127.0.0.1:5000'
const [first, second] = ['1.0.0', '2.0.0']

export async function runRealApp(
  name: AppName,
  { folder, signal, log }: CaseContext
): Promise<void> {
  const database = new Postgres({ folder, account: { uid: 1, gid: 1 } }, 5432)
  await withCluster({ folder, signal, nodes: 1 }, async (cluster) => {
    await pushImages(cluster, name)
    log('pushed both versions')
    try {
      await database.start()
      await sql('CREATE TABLE jobs (done text)')
      await withFarMachine(async () => await play(cluster, name, log))
    } finally {
      await database.stop()
    }
  })
}

async function play(cluster: Cluster, name: AppName, log: CaseContext['log']): Promise<void> {
  const port = realApps[name]
  const runs = async (version: string, step: string): Promise<void> => {
    await untilRunning(cluster, version)
    assert.equal(port === null ? await doJob(cluster) : await httpGet(port), version)
    log(step)
  }
  await saveSuggestion(cluster, `${registry}/${name}:${first}`, name === 'next' ? [] : [5432])
  await writeFastPlan(cluster)
  await cluster.release(`${registry}/${name}:${first}`)
  await runs(first, 'installed')
  assert.equal(await isOpenFromFar(nearAddress, port ?? 9121), port !== null)
  const load = port === null ? null : startLoad(port, 100)
  try {
    // Plan `fast` would skip the shadow run.
    await writeFastPlan(cluster, { shadow: { policy: 'prefer' } })
    await cluster.release(`${registry}/${name}:${second}`)
    await runs(second, 'upgraded')
    await writeFastPlan(cluster)
    await cluster.rollBack()
    await runs(first, 'rolled back')
  } finally {
    await load?.stop()
  }
  const appLog = fs.readFileSync(join(`${cluster.nodes[0]?.home}`, 'log', 'app.log'), 'utf8')
  if (load === null) assert.ok(appLog.includes('stopped in order'))
  else assert.deepEqual([load.lost(), [...load.answers.keys()]], [0, [first, second]])
  if (name === 'django')
    assert.equal(await sql('SELECT count(*) FROM shop_visit'), `${Number(load?.sent()) + 3}`)
  await reboot(cluster)
  await runs(first, `returned after a reboot, having answered ${load?.sent() ?? 'no'} requests`)
}

async function pushImages({ shell }: Cluster, name: AppName): Promise<void> {
  const at = (path: string): string => join(shell.folder, path)
  const certificates = at(`.config/containers/certs.d/${registry}`)
  fs.mkdirSync(certificates, { recursive: true })
  const subject = ['-subj', '/CN=registry', '-addext', 'subjectAltName=IP:127.0.0.1']
  const tls = { key: at('registry.key'), certificate: join(certificates, 'ca.crt') }
  await output(
    'openssl',
    'req',
    '-x509',
    '-newkey',
    'rsa:2048',
    '-nodes',
    ...subject,
    '-keyout',
    tls.key,
    '-out',
    tls.certificate
  )
  await output('htpasswd', '-Bbc', at('htpasswd'), 'team', 'a test password')
  const config = {
    version: 0.1,
    storage: { filesystem: { rootdirectory: at('registry') } },
    http: { addr: registry, tls },
    auth: { htpasswd: { realm: 'test', path: at('htpasswd') } }
  }
  fs.writeFileSync(at('registry.yml'), JSON.stringify(config))
  await shell.start('registry', 'docker-registry', 'serve', at('registry.yml'))
  const access = [`--cert-dir=${certificates}`, `--authfile=${at('.docker/config.json')}`]
  for (const version of [first, second])
    await buildImage(name, `${registry}/${name}:${version}`, `VERSION=${version}`)
  await assert.rejects(shell.withKey('release', `${registry}/${name}:${first}`, '--alone'), /login/)
  await podman('login', ...access, '--username=team', '--password=a test password', registry)
  for (const version of [first, second])
    await podman('push', ...access, `${registry}/${name}:${version}`)
}

async function sql(query: string): Promise<string> {
  return await output('psql', '-XAtq', '-h', '127.0.0.1', '-U', 'shop', '-c', query, 'postgres')
}

/** Returns the version of the worker that took it. */
async function doJob({ shell }: Cluster): Promise<string> {
  await sql('TRUNCATE jobs; INSERT INTO jobs VALUES (NULL)')
  for (
    const signal = AbortSignal.any([shell.signal, AbortSignal.timeout(60_000)]);
    ;
    signal.throwIfAborted()
  ) {
    const version = await sql('SELECT done FROM jobs')
    if (version !== '') return version
  }
}

/** A reboot takes the runtime state, and changes the boot ID. */
async function reboot(cluster: Cluster): Promise<void> {
  await cluster.stopNodes()
  const script = `rm -rf /run/upswell-containers
    echo ${randomUUID()} > /run/boot-$$; mount --bind /run/boot-$$ /proc/sys/kernel/random/boot_id`
  await output('sh', '-ec', script)
  await cluster.startNodes()
}
