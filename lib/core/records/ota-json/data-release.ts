/** Releases without a `start` command, whose files are read by other programs. */
import type { OtaJson } from './types.ts'

export function isDataRelease({ start, image }: Pick<OtaJson, 'start' | 'image'>): boolean {
  return start.length === 0 && image === undefined
}

/**
 * Data is validated while its predecessor is in use. Nothing runs in a shadow or on standby. A
 * service has one version at a time and a trial. Without a probe it is healthy once activated.
 */
export function withDataDefaults(ota: OtaJson): OtaJson {
  const data: OtaJson = {
    ...ota,
    handover: { ...ota.handover, class: 'overlap', warmMs: 0, observeMs: 0 },
    shadow: { ...ota.shadow, policy: 'off' },
    network: { ...ota.network, policy: 'off' }
  }
  if (ota.activate === undefined) {
    return { ...data, startTimeoutMs: ota.validate?.timeoutMs ?? ota.startTimeoutMs }
  }
  const { probe } = ota.health
  return {
    ...data,
    handover: { ...ota.handover, class: 'exclusive', warmMs: 0 },
    health: { ...ota.health, probe: probe.tag === 'alive' ? { ...probe, aliveMs: 0 } : probe }
  }
}
