/** Machines made of namespaces. They share the network namespace of the suite. */
import { execFile, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import type { NodeStatus } from '../../../lib/daemon/status/node-status.ts'
import { systemPath } from '../../../lib/host/sandbox/jail/system-mounts.ts'
import { stop } from '../../demo/processes.ts'
import { typeAt, type Answer, type Typed } from '../../support/terminal.ts'
import type { CaseContext } from '../install/matrix.ts'
import { downloads, minimalDebian, run } from './debian.ts'
import { until } from '../platforms/foreign-node.ts'

/** Runs shell commands as root. */
export abstract class Machine {
  protected readonly context: CaseContext
  /** The arguments of `nsenter`. */
  protected enter: readonly string[] = []

  constructor(context: CaseContext) {
    this.context = context
  }

  /** Returns the output, and rejects unless every command succeeds. */
  async sh(script: string): Promise<string> {
    const env = { PATH: systemPath, HOME: '/root', DEBIAN_FRONTEND: 'noninteractive' }
    const options = { env, signal: this.context.signal, timeout: 600_000 }
    const args = [...this.enter, 'sh', '-ec', script]
    const { stdout } = await promisify(execFile)('nsenter', args, options).catch(
      (cause: Error & { readonly stdout?: string }) => {
        throw new Error(`${cause.message}${cause.stdout ?? ''}`, { cause })
      }
    )
    return stdout.trim()
  }

  atTerminal(command: string, answer: Answer): Typed {
    const env = {
      PATH: systemPath,
      HOME: '/root',
      SHELL: '/bin/bash',
      DEBIAN_FRONTEND: 'noninteractive'
    }
    const child = spawn('nsenter', [...this.enter, 'script', '-qec', command, '/dev/null'], { env })
    return typeAt(child, answer)
  }

  /** Polls `ota-node status` until it matches. `command` is the program with its flags. */
  async untilStatus(
    command: string,
    what: string,
    matches: (status: NodeStatus) => boolean
  ): Promise<NodeStatus> {
    for (let tries = 0; tries < 90; tries++) {
      const [line = '{}'] = (await this.sh(`${command} --json || true`)).split('\n')
      const { tag, data } = JSON.parse(line) as { tag?: string; data: NodeStatus }
      if (tag === 'status' && matches(data)) return data
      await this.sh('sleep 2')
    }
    throw new Error(`timed out waiting for ${what}:\n${await this.sh(`${command} 2>&1 || true`)}`)
  }
}

/** A minimal Debian 12 under systemd, which sees the folder of the case at `/mnt`. */
export class Container extends Machine {
  readonly root: string
  #nspawn: ChildProcess | null = null
  #cgroups: string[] = []
  #env: Readonly<Record<string, string>> = {}
  #flags: readonly string[] = []
  readonly #name: string
  readonly #mounts: Readonly<Record<string, string>>

  /**
   * `mounts`: paths of this machine, by the path at which the container can read them. `name` is the
   * host name, if a case has several.
   */
  constructor(context: CaseContext, mounts: Readonly<Record<string, string>> = {}, name = '') {
    super(context)
    this.#name = name
    this.#mounts = mounts
    this.root = `${context.folder}${name}.root`
    run('cp', ['-a', minimalDebian(), this.root])
    if (name !== '') fs.writeFileSync(join(this.root, 'etc/hostname'), `${name}\n`)
    this.addDownloads(downloads())
  }

  addDownloads(folder: string): void {
    for (const path of ['etc/apt', 'var/lib/apt', 'var/cache/apt']) {
      run('cp', ['-aT', join(folder, path), join(this.root, path)])
    }
  }

  /** Lets the machine run runc, and change the network settings of the suite's namespace. */
  allowContainers(): void {
    this.#env = {
      SYSTEMD_NSPAWN_API_VFS_WRITABLE: 'network',
      SYSTEMD_NSPAWN_UNIFIED_HIERARCHY: '1'
    }
    this.#flags = ['--system-call-filter=bpf pidfd_getfd @keyring']
  }

  async boot(): Promise<void> {
    const { folder, root } = this.context
    const hasSystemd = fs.existsSync('/run/systemd/system')
    this.#cgroups = hasSystemd ? [] : makeCgroups(basename(root) + this.#name)
    const flags = [
      ...'--boot --register=no --console=read-only --resolv-conf=off --link-journal=no'.split(' '),
      // Jails configure their own loopback interface.
      '--capability=CAP_NET_ADMIN',
      ...this.#flags,
      ...(hasSystemd ? [] : ['--keep-unit']),
      `--machine=${basename(root)}${this.#name}`,
      `--directory=${this.root}`,
      `--bind=${folder}:/mnt`,
      ...Object.entries(this.#mounts).map(([inside, path]) => `--bind-ro=${path}:${inside}`)
    ]
    const joins = this.#cgroups.map((cgroup) => `echo $$ > '${cgroup}/cgroup.procs'; `).join('')
    const log = fs.openSync(join(folder, 'console.log'), 'a')
    const nspawn = spawn('sh', ['-ec', `${joins}exec systemd-nspawn "$@"`, 'sh', ...flags], {
      env: { ...process.env, ...this.#env },
      stdio: ['ignore', log, log]
    })
    this.#nspawn = nspawn
    fs.closeSync(log)
    await until('the machine to boot', async () => {
      if (nspawn.exitCode !== null) throw new Error('systemd-nspawn exited; see console.log')
      const args = ['--exact', '--parent', String(nspawn.pid), 'systemd']
      const pid = spawnSync('pgrep', args, { encoding: 'utf8' }).stdout.trim()
      if (pid === '') return false
      this.enter = ['--target', pid, '--all', '--wdns=/mnt']
      return /^(?:running|degraded)$/.test(await this.sh('systemctl is-system-running || true'))
    })
  }

  /** Shuts down in order, as `systemctl poweroff` does. */
  async shutDown(): Promise<void> {
    if (this.#nspawn !== null) await stop(this.#nspawn, 120_000)
    for (const cgroup of this.#cgroups.splice(0)) {
      run('find', [cgroup, '-depth', '-type', 'd', '-delete'])
    }
  }

  /** Boots, runs `scenario`, and leaves the journal in the folder of the case. */
  async use(scenario: () => Promise<void>): Promise<void> {
    try {
      await this.boot()
      await scenario()
    } finally {
      await this.close()
    }
  }

  async close(): Promise<void> {
    await this.shutDown()
    const args = ['--directory', join(this.root, 'var/log/journal')]
    const { stdout } = spawnSync('journalctl', args, { maxBuffer: 1 << 28 })
    fs.writeFileSync(join(this.context.folder, `journal${this.#name}.log`), stdout ?? '')
  }
}

/** Without systemd on the host, each container needs control groups below this process's. */
function makeCgroups(name: string): string[] {
  const own = fs.readFileSync('/proc/self/cgroup', 'utf8')
  const unified = /^0::(.*)/m.exec(own)?.[1] ?? '/'
  const named = /name=systemd:(.*)/.exec(own)?.[1] ?? '/'
  const parents = [unified, `unified${unified}`, `systemd${named}`]
    .map((path) => join('/sys/fs/cgroup', path))
    .filter((parent) => fs.existsSync(join(parent, 'cgroup.procs')))
  for (const parent of parents) fs.mkdirSync(join(parent, name))
  return parents.map((parent) => join(parent, name))
}

/**
 * This machine with arm64 libraries added, where QEMU runs arm64 programs. The user namespace keeps
 * that registration private, which needs Linux 6.7. Programs other than Node remain native.
 */
export class EmulatedMachine extends Machine {
  async use(debian: string, scenario: () => Promise<void>): Promise<void> {
    const { folder } = this.context
    const layer = join(folder, 'usr')
    for (const path of ['lib/aarch64-linux-gnu', 'lib/ld-linux-aarch64.so.1']) {
      run('mkdir', ['-p', join(layer, path, '..')])
      run('cp', ['-a', join(debian, 'usr', path), join(layer, path)])
    }
    // A whiteout hides the Node of this machine, so that apps get the bundled one.
    for (const bin of ['bin', 'local/bin']) {
      run('mkdir', ['-p', join(layer, bin)])
      run('mknod', [join(layer, bin, 'node'), 'c', '0', '0'])
    }
    const overlay = `mount -t overlay overlay -o lowerdir='${layer}':/usr /usr`
    const script = `${overlay}; exec unshare --user --mount sh -c 'echo; exec cat'`
    const holder = spawn('unshare', ['--mount', 'sh', '-ec', script], {
      stdio: ['pipe', 'pipe', 'inherit']
    })
    try {
      await once(holder.stdout, 'data', { signal: AbortSignal.timeout(60_000) })
      for (const map of ['uid_map', 'gid_map']) {
        fs.writeFileSync(`/proc/${holder.pid}/${map}`, '0 0 65536')
      }
      this.enter = ['--target', String(holder.pid), '--user', '--mount', `--wdns=${folder}`]
      await this.sh(`mount -t binfmt_misc binfmt_misc /proc/sys/fs/binfmt_misc
        grep '^:' /usr/lib/binfmt.d/qemu-aarch64.conf > /proc/sys/fs/binfmt_misc/register`)
      await scenario()
    } finally {
      await stop(holder, 5_000)
    }
  }

  /** Starts a command with its output in `node.log`. */
  start(command: string): ChildProcess {
    const args = [...this.enter, 'sh', '-ec', `exec ${command} >> node.log 2>&1`]
    return spawn('nsenter', args, { env: { PATH: systemPath }, stdio: 'ignore' })
  }
}
