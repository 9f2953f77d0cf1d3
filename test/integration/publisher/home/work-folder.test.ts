import test from 'brittle'
import { spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync } from 'node:fs'
import { basename } from 'node:path'
import { pathsInHome } from '../../../../lib/publisher/context.ts'
import { withWorkFolder } from '../../../../lib/publisher/home/work-folder.ts'
import { disk } from '../../../support/core/artifact/trees.ts'
import { InProcessSigners } from '../../../support/cli/in-process-cli.ts'
import { memoryContext } from '../../../support/cli/publisher-context.ts'
import { MemoryDisk } from '../../../support/core/memory-disk.ts'

test('pack removes abandoned work folders and keeps those of running commands', async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  const home = signers.file('home-a')
  const publisher = { ...memoryContext(new MemoryDisk()), disk, paths: pathsInHome(home) }
  const abandoned = `${spawnSync('true').pid}-1`
  // Older versions use 16 random hex digits, which may look like a number.
  const legacy = ['1234567890123456', 'c0ffee00c0ffee00']
  for (const name of [abandoned, ...legacy]) mkdirSync(`${home}/work/${name}`, { recursive: true })
  const list = (): string[] => readdirSync(`${home}/work`).toSorted()
  signers.writeBuild('build', '1.0.0')

  await withWorkFolder(publisher, async (folder) => {
    t.ok(basename(folder).startsWith(`${process.pid}-`), 'the name identifies the owner')
    await signers.must('a', 'pack', 'file:build', '-o', 'file:r1.pack')
    t.alike(list(), [basename(folder), ...legacy].toSorted())
  })
  t.alike(list(), legacy, 'the owner removes its folder')
})
