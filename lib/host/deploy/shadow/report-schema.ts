import * as v from 'valibot'

const list = <T extends v.GenericSchema>(item: T) => v.pipe(v.array(item), v.readonly())
const answer = v.picklist(['off', 'unavailable', 'pass', 'fail'])
const destinations = list(
  v.object({
    proto: v.picklist(['tcp', 'udp', 'dns', 'unix', 'ip']),
    host: v.string(),
    port: v.number()
  })
)

/**
 * Format of `daemon/shadow/<release>.json`. Older daemons read these files too, so keys and values
 * never change, and new keys are optional.
 */
export const reportSchema = v.object({
  v: v.literal(1),
  release: v.string(),
  op: v.number(),
  atMs: v.number(),
  shadow: answer,
  phoneHome: answer,
  /** With `unavailable`: the shadow ran but proved nothing, as opposed to being skipped. */
  inconclusive: v.optional(v.boolean(), false),
  /** The journal's name for the failure; null if there was none. */
  reason: v.nullable(v.string()),
  /** Explanations of the answers other than `pass`. */
  why: list(v.string()),
  state: v.nullable(
    v.object({
      /** `none`: an empty directory; `live`: the live state, read-only. */
      how: v.picklist(['reflink', 'overlay', 'copy', 'none', 'live']),
      consistency: v.nullable(v.picklist(['crash', 'freeze', 'still'])),
      bytes: v.number(),
      ms: v.number(),
      /** Corestore directories that were not copied. */
      excluded: list(v.string())
    })
  ),
  meters: v.object({
    rssBytes: v.number(),
    cpuMs: v.number(),
    pids: v.number(),
    fds: v.number(),
    writtenBytes: v.number()
  }),
  readyMs: v.nullable(v.number()),
  selfCheck: v.picklist(['ok', 'bad', 'silent']),
  /** Paths of the live state that the app tried to write. */
  written: list(v.string()),
  /** Null if the network was not monitored. */
  seen: v.nullable(
    v.variant('how', [
      v.object({ how: v.literal('full'), destinations, more: v.number(), missed: v.number() }),
      v.object({ how: v.literal('count'), destinations, packets: v.number() })
    ])
  ),
  /** Destinations neither declared nor used by the running version; at most 64. */
  unexpected: destinations,
  /** The answer to the last health probe, if that probe failed. */
  probe: v.optional(v.nullable(v.string()), null),
  /** The end of the app's stdout and stderr. */
  output: v.string()
})
