import { rawOf } from './raw-socket.ts'

/**
 * A helper process of the launcher for two things one process cannot do with its own socket.
 * `lend.js listen BACKLOG`: descriptor 3 begins to listen, and this process ends before it could
 * accept anything. `lend.js copy`: sends back the socket it is sent, which is a copy then.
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
