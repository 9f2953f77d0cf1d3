/**
 * Adds the name to each short key in a text that lacks one. What a node of a private network
 * publishes must not contain names, so its reader adds them. `names` is by short key.
 */
export function nameNodes(text: string, names: ReadonlyMap<string, string>): string {
  return text.replaceAll(/(?<= )[a-z\d]{8}(?=[ ,;:]|$)/g, (key) => {
    const name = names.get(key)
    return name && name !== key ? `${name} (${key})` : key
  })
}
