import assert from 'node:assert/strict'
import { cp } from 'node:fs/promises'
import { join } from 'node:path'
import { findProgram, systemPath } from '../../../lib/host/sandbox/jail/system-mounts.ts'
import { installInProject } from '../install/package.ts'
import type { Shell } from '../install/shell.ts'
import { httpClient, redisClient, type Client } from './clients.ts'
import { reservePort } from '../../support/ports.ts'
import { prune } from './prune.ts'

/** A service under test. Its health probe must fail while the file `$FAULT_FILE` exists. */
export interface Service {
  readonly versions: readonly [string, string]
  readonly client: Client
  /** Writes the files of a version, except `ota.json`. */
  build(folder: string, version: string): Promise<void>
  manifest(label: string): {
    readonly start: readonly string[]
    readonly env?: object
    readonly health: object
    readonly handover: object
    readonly state: object
    readonly network?: object
  }
}

const versions = ['1.0.0', '2.0.0'] as const
const health = { probe: { http: 'main:/health' } }

export async function copyFixture(
  name: string,
  folder: string,
  dependency?: string
): Promise<void> {
  await cp(join('fixtures', 'acceptance', name), folder, { recursive: true })
  if (dependency === undefined) return
  const flags = ['--omit=optional', '--ignore-scripts', '--prefer-offline']
  await installInProject(folder, [dependency, ...flags])
  await prune(join(folder, 'node_modules'))
}

export async function requireProgram(name: string): Promise<string> {
  return (await findProgram(name, systemPath)) ?? assert.fail(`${name} is not installed`)
}

async function web(shell: Shell): Promise<Service> {
  const port = String(await reservePort())
  const server = await requireProgram('redis-server')
  await shell.start('redis', server, '--bind', '127.0.0.1', '--port', port, '--save', '')
  return {
    versions,
    client: httpClient,
    build: (folder) => copyFixture('web', folder, '@redis/client@1.6.0'),
    manifest: (label) => ({
      start: ['node', 'server.cjs'],
      env: { VERSION: label, REDIS_URL: `redis://127.0.0.1:${port}` },
      health,
      handover: { class: 'overlap', proxy: 'hold' },
      state: { class: 'external' },
      network: { expect: [`tcp:127.0.0.1:${port}`] }
    })
  }
}

/** Each release ships the system's binary, with different settings. */
async function redis(): Promise<Service> {
  const server = await requireProgram('redis-server')
  const settings = '--bind 127.0.0.1 --port ${PORT} --dir {state} --appendonly yes'.split(' ')
  const probe = 'test ! -e "$FAULT_FILE" && redis-cli -e -p "$1" ping'
  return {
    versions,
    client: redisClient,
    build: (folder) => cp(server, join(folder, 'redis-server'), { dereference: true }),
    manifest: (label) => ({
      start: ['./redis-server', ...settings, '--syslog-ident', label],
      health: { probe: { command: ['sh', '-c', probe, 'probe', '${PORT}'] } },
      handover: { proxy: 'bytes' },
      state: { class: 'append-only' }
    })
  }
}

function nodeRed(): Service {
  return {
    versions: ['3.1.15', '4.0.9'],
    client: httpClient,
    build: (folder, version) => copyFixture('node-red', folder, `node-red@${version}`),
    manifest: () => ({
      start: ['node', 'node_modules/node-red/red.js', '-s', '{tree}/settings.js', '-u', '{state}'],
      health,
      // Requests wait for at most `maxPause`, and Node-RED is slow to start.
      handover: { proxy: 'hold', maxPause: 120 },
      state: { class: 'append-only' }
    })
  }
}

async function python(): Promise<Service> {
  await requireProgram('python3')
  return {
    versions,
    client: httpClient,
    build: (folder) => copyFixture('python', folder),
    manifest: (label) => ({
      start: ['./run.sh', '{state}'],
      env: { VERSION: label },
      health,
      handover: { proxy: 'bytes' },
      state: { class: 'append-only' }
    })
  }
}

/** Slowest first, so that concurrent cases finish at about the same time. */
export const services: Readonly<Record<string, (shell: Shell) => Service | Promise<Service>>> = {
  'node-red': nodeRed,
  web,
  redis,
  python
}
