/** Recognises an outage of another service in a program's output. Add a driver's wording here. */

/** How runtimes and database drivers report a service that is down, starting or not resolvable. */
export const serviceErrors: readonly RegExp[] = [
  /\b(?:ECONNREFUSED|ENOTFOUND|EAI_AGAIN|ETIMEDOUT|EHOSTUNREACH|ENETUNREACH)\b/,
  /connection (?:refused|timed out|terminated|to server)|connect(?:ion)? ?timeout|i\/o timeout/i,
  /(?:could not|couldn't|cannot|can't|unable to|failed to|error) (?:connect|reach|resolve)/i,
  /no route to host|network is unreachable|no such host|UnknownHostException/i,
  /name or service not known|failure in name resolution|could not translate host name/i,
  /database system is (?:starting up|shutting down|in recovery|not yet accepting)/,
  /terminating connection due to administrator|server closed the connection unexpectedly/,
  /communications link failure|server has gone away|ServerSelection|ConnectionNotEstablished/i
]

/** Failures that can be worded like an outage, but that waiting does not end. */
const lastingErrors: readonly RegExp[] = [
  /authentication failed|access denied|login failed|no password supplied|WRONGPASS|NOAUTH/i,
  /pg_hba\.conf|unknown database|(?:database|role) "[^"]*" does not exist/i,
  // PostgreSQL has answered, and is neither starting, stopping nor full.
  /(?:failed|error): FATAL: +(?! |the database system is|terminating|sorry, too many|remaining connection)/,
  /resolve (?:module|dependenc|import|package|path|["']?\.{0,2}\/)/i
]

/** Whether `output` says that a service is down, and not, for example, that it has refused a login. */
export function reportsOutage(output: string): boolean {
  return reportsMissingService(output) && !lastingErrors.some((pattern) => pattern.test(output))
}

/** Whether `output` says that another service, such as a database, cannot be reached. */
export function reportsMissingService(output: string): boolean {
  return serviceErrors.some((pattern) => pattern.test(output))
}
