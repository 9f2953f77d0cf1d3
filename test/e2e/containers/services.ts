/** Unchanged nginx and Redis images, in four versions each. */
import { createServer } from 'node:http'
import { nginxImage, redisImage } from '../../support/host/images/images.ts'
import { addLayer, writeFiles } from '../../support/host/images/layout.ts'
import { httpClient, redisClient, type Client } from '../acceptance/clients.ts'
import { describeImage } from './site.ts'
import { listenOnFreePort } from '../../support/ports.ts'

export const versions = { first: '1.0.0', good: '1.0.1', bad: '1.1.0', last: '1.2.0' } as const

export interface ImageService {
  readonly client: Client
  /** Whether the good version updates a library. */
  readonly updatesLibrary: boolean
  /** Whether the bad version passes its shadow, and so fails requests. */
  readonly failsLive: boolean
  build(layout: string, version: string): void
  close(): void
}

/** Proxies to a store on the host's loopback interface. The bad version lacks a module. */
export async function nginx(): Promise<ImageService> {
  const items = new Set<string>()
  const store = createServer(({ method, url = '', headers }, response) => {
    if (method === 'POST') items.add(url.slice('/items/'.length))
    response.end(method === 'POST' ? headers['x-version'] : [...items].join('\n'))
  })
  const upstream = `host.docker.internal:${await listenOnFreePort(store)}`
  return {
    client: httpClient,
    updatesLibrary: true,
    failsLive: false,
    build(layout, version) {
      const site = `server {
        listen 80;
        root /var/www/html;
        location /items { proxy_set_header X-Version ${version}; proxy_pass http://${upstream}; }
        ${version === versions.bad ? 'brotli on;' : ''}
      }`
      const libssl = version === versions.first ? 'previous' : 'newest'
      nginxImage(layout, { 'etc/nginx/sites-available/default': site }, libssl)
      describeImage(layout, version, {
        containerPort: 80,
        health: { probe: { http: 'main:/' }, interval: 1 },
        handover: { class: 'overlap', proxy: 'hold' },
        state: { class: 'none' },
        network: { expect: [`tcp:${upstream}`] }
      })
    },
    close: () => store.close().closeAllConnections()
  }
}

/** The bad version acknowledges writes for a few seconds, and then exits. */
export async function redis(): Promise<ImageService> {
  const crashing = '#!/bin/sh\n[ "$OTA_MODE" = live ] || exec "$@"\ntimeout 4 "$@"\nexit 1\n'
  return {
    client: redisClient,
    updatesLibrary: false,
    failsLive: true,
    build(layout, version) {
      const isBad = version === versions.bad
      redisImage(layout, [`syslog-ident ${version}`])
      if (isBad)
        addLayer(layout, (root) => writeFiles(root, { 'usr/local/bin/entrypoint.sh': crashing }))
      describeImage(layout, version, {
        containerPort: 6379,
        health: { probe: { command: ['redis-cli', '-e', 'ping'] }, interval: 2 },
        handover: { class: 'exclusive', proxy: 'bytes', ...(isBad && { observe: 600 }) },
        state: { class: 'external' }
      })
    },
    close: () => undefined
  }
}
