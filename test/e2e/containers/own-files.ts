/** Real programs write to their containers. Only data outside a volume may raise a problem. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { unkeptFiles } from '../../../lib/host/container/rescue.ts'
import * as images from '../../support/host/images/images.ts'
import type { Cluster } from '../acceptance/cluster.ts'
import type { CaseContext } from '../install/matrix.ts'
import { saveSuggestion, untilRunning, withCluster, writeFastPlan } from './site.ts'

interface Program {
  build(layout: string, version: string): void
  /** Makes it do its ordinary work. */
  use(port: number): Promise<void>
  /** Fails unless its volume has what `use` has stored in so many calls. */
  verify?(port: number, uses: number): void
}

const django = `
import logging, sys, tempfile
from django.conf import settings
settings.configure(ROOT_URLCONF='urls', SECRET_KEY='x', ALLOWED_HOSTS=['*'], CACHES={'default': {
  'BACKEND': 'django.core.cache.backends.filebased.FileBasedCache', 'LOCATION': '/app/django_cache'}})
logging.basicConfig(filename='debug.log', level='INFO')
from django.core.management import execute_from_command_line
execute_from_command_line(['manage', 'runserver', '--noreload', '0.0.0.0:8000'])`
const urls = `
from django.core.cache import cache
from django.http import HttpResponse
from django.urls import path
urlpatterns = [path('', lambda request: HttpResponse(cache.get_or_set('page', request.body)))]`
const nodeServer = `
const fs = require('node:fs')
fs.writeFileSync('server.pid', String(process.pid))
require('node:http').createServer((request, response) => {
  fs.appendFileSync('access.log', request.url + '\\n')
  request.pipe(fs.createWriteStream(fs.mkdtempSync('/tmp/upload-') + '/body')).on('close', () => response.end())
}).listen(8000)`

/** The body is large enough for nginx to keep it in a file. */
async function post(port: number): Promise<void> {
  const options = { method: 'POST', body: 'x'.repeat(500_000) }
  const response = await fetch(`http://127.0.0.1:${port}/`, options)
  await response.arrayBuffer()
  assert.ok(response.status < 500, `status ${response.status}`)
}

function psql(port: number, sql: string): string {
  const args = ['-h', '127.0.0.1', '-p', String(port), '-U', 'postgres', '-Atc', sql]
  return execFileSync('psql', args, { encoding: 'utf8' }).trim()
}

const programs: Readonly<Record<string, Program>> = {
  nginx: {
    build: (layout, version) => images.nginxImage(layout, { version }),
    use: post
  },
  postgres: {
    build: (layout, version) => images.postgresImage(layout, { version }),
    use: async (port) =>
      void psql(port, 'create table if not exists t (n int); insert into t values (1)'),
    verify: (port, uses) => assert.equal(psql(port, 'select count(*) from t'), String(uses))
  },
  python: {
    build(layout, version) {
      const files = { version, 'app/manage.py': django, 'app/urls.py': urls }
      images.appImage(layout, images.pythonPackages(), ['python3', 'manage.py'], files)
    },
    use: post
  },
  node: {
    build(layout, version) {
      const files = { version, 'app/server.js': nodeServer, 'app/package.json': '{}' }
      images.appImage(layout, images.nodePackages(), ['npm', 'start'], files)
    },
    use: post
  }
}

/** Does everything that needs the network. */
export function ownFilesPackages(): void {
  images.nginxPackages('newest')
  images.postgresPackages()
  images.pythonPackages()
  images.nodePackages()
}

export async function runOwnFiles({ folder, signal, log }: CaseContext): Promise<void> {
  for (const [name, program] of Object.entries(programs)) {
    const site = { folder: join(folder, name), signal, nodes: 1, isQuick: true }
    fs.mkdirSync(site.folder)
    await withCluster(site, async (cluster) => await runProgram(cluster, program))
    log(`${name} raised no problem through an upgrade and a reboot`)
  }
}

async function runProgram(cluster: Cluster, program: Program): Promise<void> {
  const { home, port } = cluster.nodes[0] ?? assert.fail('no node')
  let uses = 0
  const check = async (version: string): Promise<void> => {
    await untilRunning(cluster, version)
    await program.use(port)
    program.verify?.(port, ++uses)
    assert.deepEqual(await unkeptFiles(home, 16), [])
  }
  await writeFastPlan(cluster)
  for (const version of ['1.0.0', '2.0.0']) {
    const layout = join(cluster.shell.folder, version)
    program.build(layout, version)
    if (version === '1.0.0') await useSuggestion(cluster, layout)
    await cluster.release(layout, '--label', version)
    await check(version)
  }
  await cluster.stopNodes()
  await cluster.startNodes()
  await check('2.0.0')
  const hasCopy = fs.existsSync(join(home, 'copies'))
  assert.equal(hasCopy, program.verify !== undefined, 'only an app with a volume gets a copy')
}

/** The cluster's nodes give their port to the listener `main`. */
async function useSuggestion(cluster: Cluster, layout: string): Promise<void> {
  const path = join(cluster.shell.folder, 'ota.json')
  await saveSuggestion(cluster, layout, [])
  fs.writeFileSync(path, fs.readFileSync(path, 'utf8').replace('"name": "http"', '"name": "main"'))
}
