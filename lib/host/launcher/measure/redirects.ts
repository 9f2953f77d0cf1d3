/** Tells a redirect that leads somewhere from one that leads back to itself. */

/** The value of a header, whose name is in lower case. */
export type HeaderOf = (name: string) => string | null | undefined

const redirectStatuses = new Set([301, 302, 303, 307, 308])
/** A client follows a redirect at once. Later, the same address may be answered differently. */
const followMs = 2_000
const rememberedMax = 256
const loopLengthMax = 5

export function isRedirect(status: number): boolean {
  return redirectStatuses.has(status)
}

export class RedirectLoops {
  /** By the client's credentials and the address that it has asked for. */
  readonly #recent = new Map<string, { readonly to: string; readonly atMs: number }>()

  /** Records a redirect of a GET request. One that sets a cookie changes the next request, so it is no loop. */
  closesLoop(target: string, request: HeaderOf, response: HeaderOf, nowMs: number): boolean {
    const first = (name: string): string | undefined => request(name)?.split(',', 1)[0]?.trim()
    const host =
      first('x-forwarded-host') ?? request('host') ?? request(':authority') ?? 'localhost'
    const from = URL.parse(target, `${first('x-forwarded-proto') ?? 'http'}://${host}`)
    const location = response('location')
    const to = from && location ? URL.parse(location, from.href) : null
    if (from === null || to === null || response('set-cookie')) return false
    const client = [request('cookie'), request('authorization')].join()
    const keyOf = ({ origin, pathname, search }: URL): string =>
      `${client} ${origin}${pathname}${search}`
    if (this.#recent.size >= rememberedMax) this.#recent.clear()
    let key = keyOf(to)
    this.#recent.set(keyOf(from), { to: key, atMs: nowMs })
    for (let length = 1; length <= loopLengthMax; length++) {
      if (key === keyOf(from)) return true
      const next = this.#recent.get(key)
      if (next === undefined || nowMs - next.atMs > followMs) break
      key = next.to
    }
    return false
  }
}
