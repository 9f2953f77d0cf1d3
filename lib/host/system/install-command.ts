/** The command that installs a package on this machine, for remedies. */
import { existsSync } from 'node:fs'

/** By package manager: its command, and the packages whose names differ from Debian's. */
const managers: readonly (readonly [string, string, Readonly<Record<string, string>>])[] = [
  ['apt', 'apt install', {}],
  // RHEL 10 has no runc.
  [
    'dnf',
    'dnf install',
    { iproute2: 'iproute', runc: 'crun && ln -s /usr/bin/crun /usr/local/bin/runc' }
  ],
  ['zypper', 'zypper install', {}],
  ['pacman', 'pacman -S', {}]
]

/** `name` is Debian's. */
export function installRemedy(
  name: string,
  isInstalled = (program: string): boolean => existsSync(`/usr/bin/${program}`)
): string {
  const manager = managers.find(([program]) => isInstalled(program))
  if (manager === undefined) return `install the package ${name}`
  const [, command, names] = manager
  return `install it: ${command} ${names[name] ?? name}`
}
