/**
 * Recognises an outage of another service in a program's output. Add a driver's wording here, and
 * its output to `fixtures/database-errors`.
 */
import type { ReleaseCommandFacts } from '../../../core/blame/release-command-rows.ts'
import { findLastError } from './last-error.ts'

/**
 * How runtimes and database drivers report a service that is down, starting or not resolvable. Other
 * nodes see what matches, so a pattern may only look ahead at an address. No option's name may match.
 */
export const serviceErrors: readonly RegExp[] = [
  /\b(?:ECONNREFUSED|ENOTFOUND|EAI_AGAIN|ETIMEDOUT|EHOSTUNREACH|ENETUNREACH)\b/,
  /connection (?:refused|timed out|terminated|to server(?=.{0,200} (?:failed|lost)))|connect(?:ion)? timeout(?! *[=:]? *\d)|i\/o timeout/i,
  /(?:could not|couldn't|cannot|can't|unable to|failed to|error) (?:connect|reach|resolve)/i,
  /no route to host|network is unreachable|no such host|UnknownHostException/i,
  /name or service not known|failure in name resolution|could not translate host name/i,
  /database system is (?:starting up|shutting down|in recovery|not yet accepting)/,
  /terminating connection due to (?:administrator|unexpected postmaster)|server closed the connection/,
  /communications link failure|server has gone away|ServerSelection(?=(?:Timeout)?Error)|ConnectionNotEstablished/i,
  /Connect call failed|ConnectionRefusedError|AMQPConnectionError|(?<=\.)ConnectTimeout(?=:|$)|ConnectTimeout(?=Error|Exception)/m,
  // A Unix socket is missing while its server is down.
  /connect ENOENT|(?<=(?:\[2002\]|mysqli_sql_exception:|RedisException:|ConnectionException:) )No such file/,
  /Is the server running|(?<=Error -?\d+ )connecting to|I\/O error occurred while sending to the backend/,
  // PgBouncer
  /server conn crashed|server login has been failing|server down(?=\))|query_wait_timeout(?! *=)/,
  /Lost connection to (?:MySQL )?server|socket was closed by server|connection was closed in the middle/,
  /Redis is loading the dataset|Connection closed by server|max retries per request|CannotConnectError/,
  /interrupted at shutdown|not in primary or recovering|No suitable servers|NoServerAvailable|MongoTimeoutException/
]

/** A server also prints these when one of its clients goes away, so they count only for a command. */
const brokenConnections: readonly RegExp[] = [
  /\b(?:ECONNRESET|CONNECTION_CLOSED)\b|Connection reset by peer/,
  /connection (?:lost|closed|is closed|already closed|is in closed state)|socket (?:closed unexpectedly|has unexpectedly been closed|error)/i,
  /MongoNetworkError|Mongo::Error::SocketError|read error on connection|Error while (?:reading line from|writing bytes to) the server/,
  // pg_isready, and a pool that has had no connection to give
  /:\d+ - (?:no response|rejecting connections)$|connection (?:is )?not available/im,
  // What a script says when it has stopped waiting
  /\b(?:database|db) (?:server )?(?:is )?(?:still )?(?:not |un)(?:available|reachable|ready)\b|timed out (?:while )?waiting for (?:the )?(?:database|db)\b|is the database running/i,
  // With asyncpg and pg8000, only the last stack frame shows that the error is about a socket.
  /in _sock_connect\nFileNotFoundError|'communication error'|socket\.py.*\nBrokenPipeError|pg8000.*\nstruct\.error: unpack/
]

/** The service has answered, and refuses a login or a query. It may quote words of an outage. */
const refusals: readonly RegExp[] = [
  /authentication failed|access denied|login failed|no password supplied|not authorized to|WRONGPASS|NOAUTH/i,
  /pg_hba\.conf|unknown database|no such database/i,
  // PostgreSQL has answered, and is neither starting, stopping nor full.
  /(?:failed|error): FATAL: +(?! |the database system is|terminating|sorry, too many|remaining connection|server |\w+_timeout)/,
  /syntax error|SQL syntax|duplicate (?:column|entry|key (?:value|name|error))|violates [\w -]+ constraint|WRONGTYPE/i,
  /\b(?:database|role|relation|table|column|ns)\b.{0,200} (?:does not exist|doesn't exist|already exists)(?!, skipping)/i,
  // The classes of SQLSTATE for wrong data, a violated constraint and a wrong query.
  /(?:SQL ?State\W+|ERROR \d+ \()(?:22|23|42)\w{3}\b/i
]

/** Some tools take their lock by inserting a row, and then report a taken lock as a refused query. */
const takenLock =
  /\b(?:acquir|obtain|tak|get|wait)\w* .{0,60}(?<![a-z])lock\b|\b(?:is|already) locked|(?:duplicate|unique).{0,200}(?:migrations?|changelog)_?locks?/i

/** A missing module can be worded like a host name that cannot be resolved. */
const missingModule = /resolve (?:module|dependenc|import|package|path|["']?\.{0,2}\/)/i
/** An outage can cause these too, as when a cleanup uses the connection that was never opened. */
const programErrors =
  /\b(?:Syntax|Reference|Name|NoMethod|Import|ModuleNotFound|Load)Error\b|Cannot find module|^spawn \S+ ENOENT|failed to execute .*: No such file|: (?:command )?not found$/m

const matchesAny = (patterns: readonly RegExp[], text: string): boolean =>
  patterns.some((pattern) => pattern.test(text))

function kindOf(error: string): ReleaseCommandFacts['lastError'] {
  if (matchesAny(refusals, error)) return takenLock.test(error) ? 'unknown' : 'own'
  if (missingModule.test(error)) return 'own'
  if (matchesAny(serviceErrors, error) || matchesAny(brokenConnections, error)) return 'connection'
  return programErrors.test(error) ? 'own' : 'unknown'
}

function lastErrorText(output: string): string {
  return findLastError(output, (text) => kindOf(text) !== 'unknown' || takenLock.test(text))
}

/** What the last error of a command that has failed says about the cause. */
export function lastErrorOf(output: string): ReleaseCommandFacts['lastError'] {
  return kindOf(lastErrorText(output))
}

/** Whether the last error says that code is missing, which no data of the app can change. */
export function lacksModule(output: string): boolean {
  return /\b(?:ModuleNotFound|Load)Error\b|Cannot find (?:module|package) '(?!\/)/.test(
    lastErrorText(output)
  )
}

/**
 * Whether an app's output says that another service, such as a database, cannot be reached. An app
 * can log that and exit with another error, so any line counts, unless the service has answered last.
 */
export function reportsMissingService(output: string): boolean {
  return matchesAny(serviceErrors, output) && !matchesAny(refusals, lastErrorText(output))
}
