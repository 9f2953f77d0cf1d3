import { createHash } from 'node:crypto'

/** A minimal npm registry client for the Verdaccio under test. */
export class RegistryClient {
  readonly #base: string
  readonly #password = 'correct horse battery staple'

  constructor(port: number) {
    this.#base = `http://127.0.0.1:${port}`
  }

  /** Registers or authenticates a user and returns a token. */
  async login(name: string, account: 'new' | 'known'): Promise<string> {
    const credentials = Buffer.from(`${name}:${this.#password}`).toString('base64')
    const body = { name, password: this.#password, type: 'user', roles: [] }
    const text = await this.#put(`/-/user/org.couchdb.user:${name}`, body, {
      ...(account === 'known' && { authorization: `Basic ${credentials}` })
    })
    return (JSON.parse(text) as { readonly token: string }).token
  }

  /** Publishes version 1.0.0 with an archive that contains the package name. */
  async publish(name: string, token: string): Promise<void> {
    const version = '1.0.0'
    const file = `${name}-${version}.tgz`
    const archive = Buffer.from(archiveOf(name))
    const dist = {
      shasum: createHash('sha1').update(archive).digest('hex'),
      tarball: `${this.#base}/${name}/-/${file}`
    }
    const attachment = {
      content_type: 'application/octet-stream',
      data: archive.toString('base64'),
      length: archive.length
    }
    const body = {
      _id: name,
      name,
      'dist-tags': { latest: version },
      versions: { [version]: { name, version, dist } },
      _attachments: { [file]: attachment }
    }
    await this.#put(`/${name}`, body, { authorization: `Bearer ${token}` })
  }

  /** Whether the package is listed and its archive is intact. */
  async hasPackage(name: string): Promise<boolean> {
    const listed = await fetch(`${this.#base}/${name}`)
    const archive = await fetch(`${this.#base}/${name}/-/${name}-1.0.0.tgz`)
    await listed.arrayBuffer()
    return listed.ok && archive.ok && (await archive.text()) === archiveOf(name)
  }

  /** Returns the HTTP status of the ping endpoint. */
  async ping(): Promise<number> {
    const response = await fetch(`${this.#base}/-/ping`)
    await response.arrayBuffer()
    return response.status
  }

  async #put(
    path: string,
    body: object,
    headers: Readonly<Record<string, string>>
  ): Promise<string> {
    const response = await fetch(`${this.#base}${path}`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json', ...headers },
      body: JSON.stringify(body)
    })
    const text = await response.text()
    if (!response.ok) throw new Error(`PUT ${path}: ${response.status} ${text.slice(0, 200)}`)
    return text
  }
}

function archiveOf(name: string): string {
  return `the archive of ${name}\n`
}
