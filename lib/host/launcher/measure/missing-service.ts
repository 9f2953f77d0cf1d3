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

/** Whether `output` says that another service, such as a database, cannot be reached. */
export function reportsMissingService(output: string): boolean {
  return serviceErrors.some((pattern) => pattern.test(output))
}
