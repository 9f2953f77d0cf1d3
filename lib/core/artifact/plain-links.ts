/** Rewrites link targets to the one form that a tree may contain. */
import type { Disk } from '../base/ports.ts'
import { linkTarget, plainTarget, rootTarget } from './symlink-rules.ts'

/** Linux gives up after as many links in one path. */
const maxFollowedLinks = 40

/**
 * A disk on which links below `folder` name their destination directly: `./a`, `a/`, `b/../a`, a
 * path through another link and an absolute path into the folder all become `a`. A target that is
 * already valid, or that cannot be resolved, is returned as written.
 */
export function withPlainLinks(disk: Disk, folder: string): Disk {
  const readLink = async (path: string): Promise<string> => {
    const target = await disk.readLink(path)
    if (!path.startsWith(`${folder}/`)) return target
    const link = { path: path.slice(folder.length + 1), target }
    const parent = link.path.split('/').slice(0, -1)
    const found = await new Resolver(disk, folder).resolve(parent, target, false)
    if (found === null) return target
    if (found.length === 0) return rootTarget(link.path)
    if (plainTarget.test(target) && linkTarget(link) === found.join('/')) return target
    // A target must end in a name, also if it is one of the link's own parents.
    const shared = found.findIndex((name, i) => name !== parent[i] || i === found.length - 1)
    return '../'.repeat(parent.length - shared) + found.slice(shared).join('/')
  }
  return { ...disk, readLink }
}

/** Resolves a path as the kernel does, without looking outside the folder. */
class Resolver {
  readonly #disk: Disk
  readonly #folder: string
  #followed = 0

  constructor(disk: Disk, folder: string) {
    this.#disk = disk
    this.#folder = folder
  }

  /** Returns the names from the top of the folder, or null if the path leads nowhere in it. */
  async resolve(
    from: readonly string[],
    target: string,
    followLast: boolean
  ): Promise<readonly string[] | null> {
    const top = `${this.#disk.isWindows === true ? this.#folder.replaceAll('\\', '/') : this.#folder}/`
    const isAbsolute = /^(?:[a-z]:)?\//i.test(target)
    if (isAbsolute && !`${target}/`.startsWith(top)) return null
    const parts = (isAbsolute ? target.slice(top.length) : target).split('/')
    let names: readonly string[] | null = isAbsolute ? [] : from
    for (const [index, part] of parts.entries()) {
      if (names === null || (part === '..' && names.length === 0)) return null
      if (part === '..') names = names.slice(0, -1)
      else if (part === '' || part === '.') continue
      else if (index === parts.length - 1 && !followLast) names = [...names, part]
      else names = await this.#enter(names, part)
    }
    return names
  }

  async #enter(parent: readonly string[], name: string): Promise<readonly string[] | null> {
    const path = [this.#folder, ...parent, name].join('/')
    const type = (await this.#disk.stat(path))?.type
    if (type === 'folder') return [...parent, name]
    this.#followed += 1
    if (type !== 'link' || this.#followed > maxFollowedLinks) return null
    return await this.resolve(parent, await this.#disk.readLink(path), true)
  }
}
