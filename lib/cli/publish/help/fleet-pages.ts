import { network } from './signing-pages.ts'

/** Help pages of the commands that show the nodes. */
export const fleetPages: Readonly<Record<string, string>> = {
  nodes: `Usage: ota-publish nodes [--state S] [--channel C] [--label K=V]...

Lists each node's name, labels, version and state, when it was last seen, and why it waits or
failed. Above 1,000 nodes the list is a random sample. Exits 75 if no peer answers.
  --state S                  only nodes in this state, such as failed, waiting or offline
  --channel C                only nodes of this channel
  --label K=V                only nodes with this label; repeatable${network}

Example:
    $ ota-publish nodes --state failed
`,
  dashboard: `Usage: ota-publish dashboard [--listen [HOST:]PORT] [--webhook URL]

Serves a live, read-only page about the fleet, and Prometheus metrics at /metrics. Needs no keys.
  --listen [HOST:]PORT       default 127.0.0.1:7480; the page has no login
  --allow-host NAME          accept this name in the Host header; repeatable
  --webhook URL              POST halts, stalls, completions and trust expiry as JSON;
                             default: $OTA_WEBHOOK_URL${network}

Example:
    $ ota-publish dashboard
`
}
