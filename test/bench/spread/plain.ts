import { createReadStream, createWriteStream } from 'node:fs'
import { createServer, get } from 'node:http'
import { pipeline } from 'node:stream/promises'
import { decodePeers, encodeAnswer, type TrackedPeer } from './torrent.ts'

/**
 * The HTTP server, HTTP client and BitTorrent tracker used by the baselines.
 *
 *   node plain.js serve FILE | get URL FILE | track PORT
 */
const [command, arg1 = '', arg2 = ''] = process.argv.slice(2)

const report = (value: unknown): void => {
  process.stdout.write(`${JSON.stringify(value)}\n`)
}

function serve(file: string): void {
  const server = createServer((_, response) => {
    pipeline(createReadStream(file), response).catch(() => response.destroy())
  })
  server.listen(8_080, () => report({ open: true }))
}

function fetchOnSignal(url: string, file: string): void {
  process.stdin.once('data', () => {
    get(url, (response) => {
      pipeline(response, createWriteStream(file))
        .then(() => report({ done: true }))
        .catch((error: unknown) => report({ failed: String(error) }))
    })
  })
  report({ open: true })
}

/** A tracker that returns all known peers. */
function track(port: number): void {
  const peers = new Map<string, TrackedPeer>()
  const server = createServer((request, response) => {
    const peer = decodePeers(request.url ?? '', request.socket.remoteAddress ?? '')
    peers.set(peer.host, peer)
    response.end(encodeAnswer([...peers.values()]))
  })
  server.listen(port, () => report({ open: true }))
}

if (command === 'serve') serve(arg1)
else if (command === 'get') fetchOnSignal(arg1, arg2)
else track(Number(arg1))
