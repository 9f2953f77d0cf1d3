import { rawOf } from './raw-socket.ts'

/**
 * Helper process for two socket operations that the launcher cannot do itself.
 * - `lend.js listen BACKLOG` calls listen on descriptor 3 and exits before accepting.
 * - `lend.js copy` duplicates a socket by sending it back to the parent.
 */
const [command = '', backlog = ''] = process.argv.slice(2)
if (command === 'listen') {
  const socket = rawOf(3)
  // Exit before the event loop can accept a connection.
  process.exit(typeof socket === 'number' ? -socket : -socket.listen(Number(backlog)))
}
process.once('message', (_message, socket) => {
  process.send?.('copy', socket, () => process.disconnect())
})
