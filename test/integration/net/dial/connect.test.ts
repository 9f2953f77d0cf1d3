// Connecting to a name with several addresses. The attempts are stand-ins that the test completes.
import { Socket } from 'node:net'
import test from 'brittle'
import { alternateFamilies, connectFirst } from '../../../../lib/net/dial/connect.ts'
import { waitFor } from '../../../support/wait.ts'

function race(addresses: readonly string[]) {
  const [sockets, stop] = [new Map<string, Socket>(), new AbortController()]
  const open = (address: string): Socket => sockets.set(address, new Socket()).get(address)!
  const result = connectFirst(addresses, open, stop.signal).catch((error: Error) => error)
  const fail = (address: string, code: string): void =>
    void sockets.get(address)!.destroy(Object.assign(new Error(code), { code }))
  return { sockets, stop, result, fail }
}

test('a slow attempt goes on while later ones fail or hang', async (t) => {
  const { sockets, result, fail, stop } = race(['slow', 'unreachable', 'silent'])
  t.alike([...sockets.keys()], ['slow'], 'the others wait')
  await waitFor('the second attempt', () => sockets.has('unreachable'))
  fail('unreachable', 'ENETUNREACH')
  await waitFor('the third attempt', () => sockets.has('silent'))
  sockets.get('slow')!.emit('connect')
  t.is(await result, sockets.get('slow'))
  stop.abort()
  t.alike([sockets.get('slow')!.destroyed, sockets.get('silent')!.destroyed], [false, true])
})

test('the error is that of an address which this machine can reach', async (t) => {
  const { sockets, result, fail } = race(['v6', 'v4'])
  fail('v6', 'ENETUNREACH')
  await waitFor('the second attempt', () => sockets.has('v4'))
  fail('v4', 'ECONNREFUSED')
  t.is(((await result) as Error).message, 'ECONNREFUSED')
})

test('an abort closes every attempt and starts no other', async (t) => {
  const { sockets, result, stop } = race(['a', 'b'])
  stop.abort()
  t.is(((await result) as NodeJS.ErrnoException).code, 'ABORT_ERR')
  t.alike([sockets.size, sockets.get('a')!.destroyed], [1, true])
})

test('the families alternate', (t) => {
  const found = ['6a', '6b', '6c', '4a', '4a'].map((address) => ({
    address,
    family: Number(address[0])
  }))
  t.alike(alternateFamilies(found), ['6a', '4a', '6b', '6c'])
})
