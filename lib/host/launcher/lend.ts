import { isRaw, rawOf, type RawSocket } from './sockets/listening.ts'

/**
 * Helper process for two socket operations that the launcher cannot do itself.
 * - `lend.js listen BACKLOG` calls listen on the socket that it is sent, and exits with the errno.
 * - `lend.js copy` duplicates a socket by sending it back to the parent.
 */
const [command = '', backlog = ''] = process.argv.slice(2)
// A running launcher of 0.33.0 passes the socket as descriptor 3.
if (process.send === undefined) listen(rawOf(3))
process.once('message', (_message, socket) => {
  if (command === 'listen' && isRaw(socket)) listen(socket)
  process.send?.('copy', socket, () => process.disconnect?.())
})
if (command === 'listen') process.send?.('ready')

/** Exits before the event loop can accept a connection. */
function listen(socket: RawSocket | number): never {
  process.exit(typeof socket === 'number' ? -socket : -socket.listen(Number(backlog)))
}
