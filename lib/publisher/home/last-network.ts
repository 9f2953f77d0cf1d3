/** Remembers that a home has met a peer, and how, in `last-network.json`. */
import { fromText, toText } from '../../core/base/bytes.ts'
import * as json from '../../core/records/json-format.ts'
import type { PublisherContext } from '../context.ts'

const format = json.struct({ bootstrap: json.string, host: json.nullable(json.string) })

export type LastNetwork = json.Infer<typeof format>

const pathOf = ({ paths }: PublisherContext): string => `${paths.home}/last-network.json`

export async function readLastNetwork(publisher: PublisherContext): Promise<LastNetwork | null> {
  const bytes = await publisher.disk.read(pathOf(publisher))
  return bytes === null ? null : json.parseOr(format, toText(bytes), () => null)
}

export async function saveLastNetwork(
  publisher: PublisherContext,
  network: LastNetwork
): Promise<void> {
  const saved = await readLastNetwork(publisher)
  if (saved?.bootstrap === network.bootstrap && saved.host === network.host) return
  await publisher.disk.writeDurable(pathOf(publisher), fromText(json.stringify(format, network)))
}

/** False for an air-gapped home. Before 0.19.0, meeting a peer left only the other two files. */
export async function hasMetPeers(publisher: PublisherContext): Promise<boolean> {
  const { disk, paths } = publisher
  for (const path of [pathOf(publisher), `${paths.home}/nodes.json`, `${paths.home}/peers`])
    if ((await disk.stat(path)) !== null) return true
  return false
}
