/** Allocates the app's private ports and exposes them as variables. */
import { createServer, type ListenOptions } from 'node:net'
import { namedPortVariable } from '../../core/records/ota-json/commands.ts'

/** `chosen` are ports that are free but already promised. */
export async function freePort(chosen: readonly number[] = []): Promise<number> {
  return await new Promise((resolve, reject) => {
    const server = createServer()
    server.once('error', reject)
    server.listen({ host: '127.0.0.1', port: 0 }, () => {
      const bound = server.address()
      const port = typeof bound === 'object' && bound !== null ? bound.port : 0
      server.close(() => resolve(chosen.includes(port) ? freePort(chosen) : port))
    })
  })
}

export async function isTaken(address: ListenOptions): Promise<boolean> {
  return await new Promise((resolve) => {
    const server = createServer()
    server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code === 'EADDRINUSE'))
    server.listen(address, () => server.close(() => resolve(false)))
  })
}

/** Whether any of these loopback ports is in use. */
export async function someTaken(ports: readonly number[]): Promise<boolean> {
  for (const port of ports) if (await isTaken({ host: '127.0.0.1', port })) return true
  return false
}

/** Fills `${PORT}` and `${PORT_NAME}` into a text. */
export function portExpander(
  names: readonly string[],
  ports: Readonly<Record<string, number>>
): (text: string) => string {
  const variables = portVariables(names, ports)
  return (text) =>
    text.replace(/\$\{(PORT(?:_[A-Z0-9_]+)?)\}/g, (all, key) => variables[key] ?? all)
}

/** `PORT` is the first port; every port has its own name too. */
export function portVariables(
  names: readonly string[],
  ports: Readonly<Record<string, number>>
): Readonly<Record<string, string>> {
  const variables: Record<string, string> = {}
  for (const [index, name] of names.entries()) {
    const port = String(ports[name] ?? 0)
    if (index === 0) variables['PORT'] = port
    variables[namedPortVariable(name)] = port
  }
  return variables
}

/** Applies `fill` to the values of all variables but the `literal` ones. */
export function expandEnv(
  env: Readonly<Record<string, string>>,
  fill: (text: string) => string,
  literal: readonly string[] = []
): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(env).map(([name, value]) => [name, literal.includes(name) ? value : fill(value)])
  )
}
