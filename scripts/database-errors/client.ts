/** Runs one driver. It connects, prints `connected`, and then runs the query that it reads. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { password, poolerPort, type Server } from './servers.ts'

export const routes = ['tcp', 'socket', 'pooler'] as const
export type Route = (typeof routes)[number]

const jars = 'postgresql mariadb-java-client mongo-java-driver HikariCP slf4j-api slf4j-simple'
export const classPath = ['.', ...jars.split(' ').map((jar) => `/usr/share/java/${jar}.jar`)].join(
  ':'
)

const runtimes: Readonly<Record<string, readonly string[]>> = {
  python: ['/usr/bin/python3', 'migrate.py'],
  node: [process.execPath, 'migrate.cjs'],
  java: [
    '/usr/bin/java',
    '-XX:TieredStopAtLevel=1',
    '-XX:+UseSerialGC',
    '-cp',
    classPath,
    'Migrate'
  ],
  php: ['/usr/bin/php', 'migrate.php'],
  ruby: ['/usr/bin/ruby', 'migrate.rb']
}

/** The drivers keep their default timeouts, of which the longest is a minute. */
const patienceMs = 75_000

/** Node quotes the line that has thrown, which in a minified driver is a large part of its source. */
const minifiedLine = /^(.{80}).{2000,}$/gm

export interface Client {
  /** Resolves with true once the client has connected, and with false if it exits before. */
  readonly ready: Promise<boolean>
  send(query: string): void
  /** The output of a client that fails, or null if it succeeds or keeps waiting. */
  failure(): Promise<string | null>
}

export function startClient(
  server: Server,
  driver: string,
  route: Route,
  overrides: Readonly<Record<string, string>> = {}
): Client {
  const [language = '', ...name] = driver.split('-')
  const [program = '', ...args] = runtimes[language] ?? []
  const port = route === 'pooler' ? poolerPort : server.port
  const address = route === 'socket' ? encodeURIComponent(server.socket) : `127.0.0.1:${port}`
  const login = 'PASSWORD' in overrides ? 'app:wrong@' : ''
  const env = {
    LANG: 'C.UTF-8',
    HOST: '127.0.0.1',
    PORT: String(port),
    SOCKET: route === 'socket' ? server.socket : '',
    URL: `mongodb://${login}${address}/admin`,
    PASSWORD: password,
    DATABASE: 'shop',
    FIRST: server.queries.quick,
    READ: '',
    ...overrides
  }
  const child = spawn(program, [...args, name.join('-')], { cwd: '/srv/app', env })
  const closed = once(child, 'close')
  let output = ''
  const connected = new Promise<boolean>((resolve) => {
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        output += text
        if (/^connected$/m.test(output)) resolve(true)
      })
    }
  })
  // The client may have exited before it reads its query.
  child.stdin.on('error', () => child.stdin.destroy())
  return {
    ready: Promise.race([connected, closed.then(() => false)]),
    send: (query) => void child.stdin.end(`${query}\n`),
    async failure() {
      await Promise.race([closed, sleep(patienceMs, null, { ref: false })])
      child.kill('SIGKILL')
      if ((child.exitCode ?? 0) === 0) return null
      return output.replace(/^connected\n/m, '').replaceAll(minifiedLine, '$1…')
    }
  }
}
