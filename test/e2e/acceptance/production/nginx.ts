import { once } from 'node:events'
import { createServer } from 'node:http'
import { reservePort } from '../../../support/ports.ts'
import { callHttp, type Client } from '../clients.ts'
import { copyFixture, requireProgram } from '../services.ts'
import type { Database, ProductionService } from './service.ts'

const client: Client = {
  async write(port, id) {
    await callHttp({ port, method: 'PUT', path: `/uploads/${id}` }, id)
    await callHttp({ port, method: 'POST', path: `/items/${id}` })
    return await callHttp({ port, path: '/version' })
  },
  async read(port) {
    const listing = await callHttp({ port, path: '/uploads/' })
    const files = JSON.parse(listing) as readonly { name: string; size: number }[]
    const records = new Set((await callHttp({ port, path: '/items' })).split('\n'))
    return files
      .filter(({ name, size }) => records.has(name) && size === name.length)
      .map(({ name }) => name)
  }
}

/** nginx speaks HTTP to its backend, so the database is a small HTTP server. */
function httpDatabase(port: number): Database {
  const records = new Set<string>()
  const server = createServer(({ method, url = '' }, response) => {
    if (method === 'POST') records.add(url.replace('/items/', ''))
    response.end(url === '/items' ? [...records].join('\n') : '')
  })
  return {
    start: async () => void (await once(server.listen(port, '127.0.0.1'), 'listening')),
    async stop() {
      if (!server.listening) return
      const closed = once(server.close(), 'close')
      server.closeAllConnections()
      await closed
    }
  }
}

/** Logs to `/dev/stdout` and `/dev/stderr`, and stores uploads through WebDAV. */
export async function nginx(): Promise<ProductionService> {
  await requireProgram('nginx')
  const port = await reservePort()
  return {
    database: httpDatabase(port),
    client,
    logged: /^access PUT \/uploads\/\S+ 201$/m,
    async build(folder, version) {
      await copyFixture('nginx', folder)
      return {
        start: ['./start.sh'],
        // The shadow has no database, and waits this long for it.
        startTimeout: 8,
        stop: { signal: 'SIGQUIT' },
        persist: { folders: ['uploads'] },
        env: { VERSION: version, DATABASE_PORT: String(port) },
        health: { probe: { http: 'main:/health' } },
        handover: { class: 'overlap', proxy: 'bytes' },
        network: { expect: [`tcp:127.0.0.1:${port}`] }
      }
    }
  }
}
