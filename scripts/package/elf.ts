/** Reads what ELF files need from the system, and compares it with the oldest supported one. */
import { platformFloor } from '../../lib/host/system/host-errors.ts'
import { PackageError, run } from './tools.ts'

export interface Architecture {
  /** As in `process.arch`. */
  readonly name: string
  readonly debian: string
  /** As printed by `uname -m`. */
  readonly machine: string
  readonly conda: string
  readonly loader: string
  /** As printed by `readelf`. */
  readonly elf: string
}

const architectures: readonly Architecture[] = [
  {
    name: 'x64',
    debian: 'amd64',
    machine: 'x86_64',
    conda: 'linux-64',
    loader: '/lib64/ld-linux-x86-64.so.2',
    elf: 'X86-64'
  },
  {
    name: 'arm64',
    debian: 'arm64',
    machine: 'aarch64',
    conda: 'linux-aarch64',
    loader: '/lib/ld-linux-aarch64.so.1',
    elf: 'AArch64'
  }
]

/** Libraries that every supported system has, or that the package provides. */
const available =
  /^(?:ld-linux-[\w-]+|lib(?:c|m|dl|rt|util|pthread|gcc_s|atomic|stdc\+\+))\.so\.\d+$/
const { compare } = new Intl.Collator('en', { numeric: true })

export function architectureOf(file: string): Architecture {
  const header = run('readelf', ['--file-header', file])
  const found = architectures.find(({ elf }) => header.includes(elf))
  if (found === undefined) throw new PackageError(`${file} is not built for x64 or arm64`)
  return found
}

export function strip(file: string, { machine }: Architecture): void {
  run(`${machine}-linux-gnu-strip`, ['--strip-unneeded', file])
}

export function neededLibraries(file: string): readonly string[] {
  const text = run('readelf', ['--wide', '--dynamic', file])
  return [...text.matchAll(/Shared library: \[(.+)\]/g)].map(([, name = '']) => name)
}

/** Why a file would not load on the oldest supported system, given the `carried` libraries. */
export function unmetNeeds(file: string, carried: readonly string[]): readonly string[] {
  const text = run('readelf', ['--wide', '--version-info', file])
  const libraries = neededLibraries(file).filter((name) => !carried.includes(name))
  const needs = text.split('Version needs section')[1] ?? ''
  const tooNew = Object.entries(platformFloor).flatMap(([library, floor]) => {
    if (library !== 'GLIBC' && carried.includes('libstdc++.so.6')) return []
    const versions = needs.match(new RegExp(`${library}_\\d[\\d.]*`, 'g')) ?? []
    const newest = versions.toSorted(compare).at(-1)
    return newest !== undefined && compare(newest, `${library}_${floor}`) > 0 ? [newest] : []
  })
  return [...libraries.filter((name) => !available.test(name)), ...tooNew]
}
