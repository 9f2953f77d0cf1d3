/** Two nodes behind round-robin nginx, with Vite builds whose file names change in each release. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { appendFile, cp, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { suggestOtaJson } from '../../../lib/publisher/suggest/suggest-ota-json.ts'
import { reservePort } from '../../support/ports.ts'
import { installInProject } from '../install/package.ts'
import type { Cluster } from './cluster.ts'
import { copyFixture, requireProgram } from './services.ts'

/** Loads the page through the balancer, and then every file that it or its scripts name. */
class Visitors {
  readonly failures: string[] = []
  visits = 0
  /** By the page's version, the files that came from a node with another one. */
  readonly crossed = new Map<string, number>()
  readonly #origin: string
  readonly #running: Promise<void>
  #isStopped = false

  constructor(port: number) {
    this.#origin = `http://127.0.0.1:${port}`
    this.#running = this.#run()
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#running
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      await this.#visit().catch((error: unknown) => this.failures.push(String(error)))
      await sleep(20)
    }
  }

  async #visit(): Promise<void> {
    const page = await (await fetch(this.#origin)).text()
    const version = /Release ([\d.]+)/.exec(page)?.[1] ?? assert.fail(`not the page: ${page}`)
    const names = new Set(namesIn(page))
    for (const name of names) {
      const response = await fetch(`${this.#origin}/assets/${name}`)
      const text = await response.text()
      const answer = `${response.status} ${response.headers.get('content-type')}`
      assert.match(answer, /^200 text\/(?:javascript|css)/, `${name} of ${version}: ${answer}`)
      assert.ok(text.includes(version), `${name} is not that of ${version}`)
      // The app sends no ETag.
      if (response.headers.has('etag'))
        this.crossed.set(version, (this.crossed.get(version) ?? 0) + 1)
      for (const other of namesIn(text)) names.add(other)
    }
    assert.equal(names.size, 3)
    // An odd number of requests per visit makes the nodes take turns with the page.
    await (await fetch(this.#origin)).text()
    this.visits++
  }
}

function namesIn(text: string): readonly string[] {
  return text.match(/\w+-[\w-]{8}\.(?:js|css)\b/g) ?? []
}

async function startBalancer({ shell, nodes }: Cluster): Promise<number> {
  const port = await reservePort()
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  const config = `daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log off;
      ${temporary.map((name) => `${name}_temp_path nginx-temp;`).join(' ')}
      upstream nodes { ${nodes.map((node) => `server 127.0.0.1:${node.port};`).join(' ')} }
      server { listen 127.0.0.1:${port}; location / { proxy_pass http://nodes; proxy_next_upstream off; } }
    }`
  await writeFile(join(shell.folder, 'nginx.conf'), config)
  const args = ['-p', shell.folder, '-c', 'nginx.conf', '-e', 'nginx-error.log']
  await shell.start('nginx', await requireProgram('nginx'), ...args)
  const isUp = async () => await fetch(`http://127.0.0.1:${port}`).then(Boolean, () => false)
  while (!(await isUp())) await sleep(50, undefined, { signal: shell.signal })
  return port
}

/** Uses the suggested `ota.json`, with shorter timers. */
async function build(root: string, version: string): Promise<string> {
  const [project, folder] = [join(root, 'project'), join(root, version)]
  await copyFixture('vite', project)
  await appendFile(join(project, 'src', 'style.css'), `body::after { content: "${version}" }`)
  const args = ['node_modules/vite/bin/vite.js', 'build', '--outDir', join(folder, 'dist')]
  const env = { ...process.env, VITE_VERSION: version }
  await promisify(execFile)(process.execPath, args, { cwd: project, env })
  await cp(join(project, 'server.cjs'), join(folder, 'server.cjs'))
  const suggested = JSON.parse((await suggestOtaJson(realDisk(), folder)).text)
  const otaJson = {
    ...suggested,
    name: 'site',
    version,
    listen: [{ name: 'main', default: '127.0.0.1:8080' }],
    handover: { ...suggested.handover, warm: 2, observe: 2 },
    shadow: { window: 2 }
  }
  await writeFile(join(folder, 'ota.json'), JSON.stringify(otaJson))
  return folder
}

export async function runVite(cluster: Cluster, log: (text: string) => void): Promise<void> {
  const root = cluster.shell.folder
  const running = (version: string): number =>
    cluster.nodes.filter(({ status }) => status?.running?.label === version).length
  const isSettled = (version: string, phase: string) => (): boolean =>
    running(version) === 2 &&
    cluster.nodes.every(({ status }) => status?.state === 'idle' && status.rollout?.phase === phase)

  await installInProject(join(root, 'project'), ['vite@7'])
  await cluster.writePlan('10s', { closingWait: '11s' })
  await cluster.release(await build(root, '1.0.0'))
  await cluster.until('the first install', () =>
    cluster.nodes.every(({ status }) => status?.state === 'idle' && status.app?.health === 'well')
  )
  const visitors = new Visitors(await startBalancer(cluster))
  const until = async (what: string, condition: () => boolean): Promise<void> =>
    await cluster.until(what, () => {
      assert.deepEqual(visitors.failures.slice(0, 5), [])
      return condition()
    })
  const report = (step: string, ...versions: readonly string[]): void => {
    const counts = versions.map((version) => visitors.crossed.get(version) ?? 0)
    assert.ok(!counts.includes(0), `${step}: no request crossed versions in both directions`)
    log(`${step}: ${visitors.visits} visits, ${counts.join(' and ')} files crossed; none failed`)
    visitors.crossed.clear()
  }
  try {
    await cluster.release(await build(root, '2.0.0'))
    await until('the rollout', isSettled('2.0.0', 'completed'))
    report('rolled out', '1.0.0', '2.0.0')

    await cluster.rollBack()
    await until('the rollback', isSettled('1.0.0', 'completed'))
    report('rolled back', '1.0.0', '2.0.0')

    await cluster.writePlan('2m')
    const third = await cluster.release(await build(root, '3.0.0'))
    await until('the first node', () => visitors.crossed.has('3.0.0'))
    const [script] = namesIn(String(await realDisk().list(join(root, '3.0.0/dist/assets'))))
    await cluster.abort(third)
    await until(
      'the abort',
      () => running('1.0.0') === 2 && cluster.nodes.every(({ status }) => status?.state === 'idle')
    )
    report('aborted', '1.0.0', '3.0.0')
    for (const { port } of cluster.nodes) {
      const response = await fetch(`http://127.0.0.1:${port}/assets/${script}`)
      assert.ok(response.headers.has('etag'), 'an open page of the aborted release lost its files')
    }
  } finally {
    await visitors.stop()
  }
  assert.deepEqual(visitors.failures, [])
}
