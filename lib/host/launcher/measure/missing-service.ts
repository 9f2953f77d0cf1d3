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

/** The service has answered. PostgreSQL begins these messages as it does those of an outage. */
const refusals =
  /authentication failed|access denied|no pg_hba\.conf entry|(?:database|role) "[^"]*" does not exist/i

/** Whether `output` says that a service is down, and not that it has refused the program's login. */
export function reportsOutage(output: string): boolean {
  return reportsMissingService(output) && !refusals.test(output)
}

/** Whether `output` says that another service, such as a database, cannot be reached. */
export function reportsMissingService(output: string): boolean {
  return serviceErrors.some((pattern) => pattern.test(output))
}
