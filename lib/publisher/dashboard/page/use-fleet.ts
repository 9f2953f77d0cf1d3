import { useEffect, useState } from 'preact/hooks'
import type { DashboardData } from '../../fleet/types.ts'

const intervalMs = 1_000
const timeoutMs = 5_000

export interface FleetState {
  readonly fleet: DashboardData | null
  /** Time since the last response, or null while the server answers. */
  readonly lostForMs: number | null
}

/** Polls the server. The last data is kept while it is unreachable. */
export function useFleet(): FleetState {
  const [state, setState] = useState<FleetState>({ fleet: null, lostForMs: null })
  useEffect(() => {
    let receivedMs = Date.now()
    let timer = 0
    const poll = async (): Promise<void> => {
      try {
        const response = await fetch('api/fleet', { signal: AbortSignal.timeout(timeoutMs) })
        if (!response.ok) throw new Error(response.statusText)
        setState({ fleet: (await response.json()) as DashboardData, lostForMs: null })
        receivedMs = Date.now()
      } catch {
        setState(({ fleet }) => ({ fleet, lostForMs: Date.now() - receivedMs }))
      }
      timer = setTimeout(() => void poll(), intervalMs)
    }
    void poll()
    return () => clearTimeout(timer)
  }, [])
  return state
}
