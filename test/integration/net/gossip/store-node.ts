import type { TestContext } from 'brittle'
import { packTree } from '../../../../lib/core/artifact/pack.ts'
import { MIB } from '../../../../lib/core/base/units.ts'
import type { Artifact } from '../../../../lib/core/records/authority/release.ts'
import { artifactOf, disk, noise, writeTree } from '../../../support/core/artifact/trees.ts'
import { openStore, type TestStore } from '../../../support/net/feed/stores.ts'
import { slowedClock } from '../../../support/clocks.ts'
import {
  makeNode,
  type Node,
  type NodeOptions,
  type TestNetwork
} from '../../../support/net/test-network.ts'
import { waitFor } from '../../../support/wait.ts'

/** The stream members that data connection tests use. */
export interface DataStream {
  readonly rawBytesRead: number
  destroy(): void
}

/** A gossip node with a store replicating over its streams. */
export interface StoreNode extends Node, TestStore {
  /** All data connections so far, oldest first. */
  readonly data: DataStream[]
  /** Opens a data connection to the first peer. Until then the store gets none. */
  readonly dial: () => Promise<void>
  /** Connections of the swarm. */
  readonly swarm: DataStream[]
}

export async function createStoreNode(
  t: TestContext,
  network: TestNetwork,
  options: NodeOptions = {},
  storeOptions: Parameters<typeof openStore>[2] = {}
): Promise<StoreNode> {
  const { store, log, folder } = await openStore(t, await t.tmp(), storeOptions)
  const node = await makeNode(t, network, { timers: slowedClock(5), ...options })
  const [data, swarm]: [DataStream[], DataStream[]] = [[], []]
  const dials: (() => object | null)[] = []
  let mayDial = false
  node.gossip.onStream((stream, info) => {
    // Cast: the library's streams are untyped.
    const list = info.isData ? data : swarm
    list.push(stream as DataStream)
    if (!info.isData) dials.push(() => info.data())
    store.replicate(stream, { ...info, data: () => (mayDial ? info.data() : null) })
  })
  const dial = async (): Promise<void> => {
    await waitFor('a data connection', () => (dials[0]?.() ?? null) !== null)
    mayDial = true
  }
  return { ...node, store, log, folder, data, swarm, dial }
}

/** Publishes an incompressible tree to the node's store. */
export async function publishNoise(
  t: TestContext,
  { store }: StoreNode,
  bytes = 4 * MIB
): Promise<Artifact> {
  const from = await writeTree(`${await t.tmp()}/from`, { app: noise(bytes, 5) })
  const pack = await packTree(disk, from)
  await store.buildTreeCore(pack)
  return artifactOf(pack)
}

export const bytesOver = (streams: readonly DataStream[]): number =>
  streams.reduce((sum, { rawBytesRead }) => sum + rawBytesRead, 0)
