export const destinationPattern =
  /^(?:udp:dht|(?:tcp|udp):(?:[^:\s[\]]+|\[[0-9a-fA-F:.]+\](?:\/\d+)?):(?:\*|\d{1,5}))$/

/** Whether `text` is a valid entry for `network.expect`. */
export function isDestination(text: string): boolean {
  return destinationPattern.test(text)
}
