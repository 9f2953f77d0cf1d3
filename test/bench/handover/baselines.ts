/** Baselines for the handover benchmark: a plain restart and an nginx reload. */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { sendRequest, OpenLoop } from './load.ts'
import type { Outcome } from './rounds.ts'
import { reservePort } from '../../support/ports.ts'

/** An equivalent Node server for the plain restart. */
const server = `
  const http = require('node:http')
  const server = http.createServer((q, r) => setTimeout(() => r.end('plain'), 3))
  server.listen(Number(process.argv[1]), '127.0.0.1')
  process.on('SIGTERM', () => server.close(() => process.exit(0)))
`

/** A conventional restart: SIGTERM, wait for exit, start again. */
export async function plainRestart(count: number, perSecond: number): Promise<Outcome> {
  const port = await reservePort()
  let child = await startServer(port)
  const load = new OpenLoop(port, perSecond)
  for (let round = 0; round < count; round++) {
    await sleep(500)
    await stopServer(child)
    child = await startServer(port)
  }
  const samples = await load.stop()
  await stopServer(child)
  return { samples, rounds: count }
}

/** `nginx -s reload`; null where it is not installed. */
export async function nginxReload(
  folder: string,
  { count, perSecond }: { count: number; perSecond: number }
): Promise<Outcome | null> {
  if (spawnSync('nginx', ['-v']).status !== 0) return null
  const port = await reservePort()
  mkdirSync(folder, { recursive: true })
  const file = join(folder, 'nginx.conf')
  writeFileSync(file, nginxConfig(folder, port))
  const args = ['-p', folder, '-c', file]
  if (spawnSync('nginx', args).status !== 0) return null
  while ((await sendRequest(port)) !== null) await sleep(50)
  const load = new OpenLoop(port, perSecond)
  for (let round = 0; round < count; round++) {
    await sleep(500)
    spawnSync('nginx', [...args, '-s', 'reload'])
  }
  await sleep(500)
  const samples = await load.stop()
  spawnSync('nginx', [...args, '-s', 'stop'])
  return { samples, rounds: count }
}

function nginxConfig(folder: string, port: number): string {
  const places = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  const temporary = places.map((name) => `${name}_temp_path ${folder}/${name};`).join(' ')
  return `
    worker_processes 2;
    pid ${folder}/nginx.pid;
    error_log ${folder}/error.log;
    events { worker_connections 1024; }
    http {
      access_log off; ${temporary}
      server { listen 127.0.0.1:${port}; location / { return 200 "nginx"; } }
    }`
}

async function startServer(port: number): Promise<ChildProcess> {
  const child = spawn(process.execPath, ['-e', server, String(port)], { stdio: 'ignore' })
  await once(child, 'spawn')
  return child
}

async function stopServer(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null) return
  child.kill('SIGTERM')
  // Keep-alive connections can block the exit, so kill it as a service manager would.
  const kill = setTimeout(() => child.kill('SIGKILL'), 2_000)
  await once(child, 'exit')
  clearTimeout(kill)
}
