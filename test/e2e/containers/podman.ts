/** Builds the Dockerfiles of `fixtures/images` with Debian's podman. Cached in `build/images`. */
import { execFile, execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { debianWith } from '../../support/host/images/debian-layers.ts'
import { repoRoot } from '../../support/paths.ts'
import { installPrograms, run } from '../machines/debian.ts'

const cache = join(repoRoot, 'build', 'images')
const sources = join(repoRoot, 'fixtures', 'images')
const bases = {
  python: ['python3-django', 'python3-psycopg2', 'gunicorn'],
  node: ['nodejs'],
  tools: ['busybox', 'iperf3']
}
const baseOf = (image: string): keyof typeof bases =>
  image === 'next' ? 'node' : image === 'large' ? 'tools' : 'python'

export const podmanFlags = ['--runtime=runc', '--cgroup-manager=cgroupfs', '--events-backend=none']

/** podman's own limits are more than some hosts can grant. */
export const runFlags = ['--ulimit=nofile=4096:4096', '--ulimit=nproc=4096:4096']

/** The output of a program, which must succeed. */
export async function output(program: string, ...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { maxBuffer: Infinity })).stdout.trim()
}

export async function podman(...args: readonly string[]): Promise<string> {
  return await output(
    'podman',
    `--root=${join(fs.realpathSync(cache), 'podman')}`,
    ...podmanFlags,
    ...args
  )
}

export function baseLayout(name: keyof typeof bases): string {
  return debianWith(name, () => bases[name])
}

/** Does everything that needs the network. */
export function preparePodman(images: readonly string[]): void {
  const names = ['podman', 'iptables', 'skopeo', 'docker-registry', 'umoci', 'runc']
  installPrograms({
    ...Object.fromEntries([...names, 'slirp4netns'].map((name) => [name, name])),
    '/usr/lib/podman/netavark': 'netavark',
    '/usr/lib/postgresql/15/bin/postgres': 'postgresql',
    htpasswd: 'apache2-utils'
  })
  for (const image of images) baseLayout(baseOf(image))
  if (!images.includes('next')) return
  fs.cpSync(join(sources, 'next'), join(cache, 'next'), { recursive: true })
  run('npm', ['install', '--no-audit', '--no-fund', '--ignore-scripts'], join(cache, 'next'))
}

/** Keeps podman's state, and any name lookup, inside the namespaces of this process. */
export function isolateHost(): void {
  execFileSync('mount', ['-t', 'tmpfs', 'run', '/run'])
  const resolvConf = 'nameserver 192.0.2.2\nsearch example.test\noptions attempts:1 timeout:1\n'
  fs.writeFileSync('/run/resolv.conf', resolvConf)
  execFileSync('mount', ['--bind', '/run/resolv.conf', '/etc/resolv.conf'])
}

/** Builds a folder of `fixtures/images` as `tag`. */
export async function buildImage(name: string, tag: string, argument: string): Promise<void> {
  const base = baseOf(name)
  const id = await podman('pull', '--quiet', `oci:${baseLayout(base)}`)
  await podman('tag', id, `localhost/${base}`)
  const flags = ['--format=docker', '--network=none', '--pull=never', `--build-arg=${argument}`]
  await podman('build', ...flags, '--tag', tag, join(name === 'next' ? cache : sources, name))
}
