/** What differs between the example apps. All have the same routes, tables and variables. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { npm } from '../../install/package.ts'
import { prune } from '../prune.ts'

/** Replaces `from` in a file of the app. Without `from`, it creates the file. */
export interface Edit {
  readonly file: string
  readonly from?: string
  readonly to: string
}

export interface Stack {
  readonly programs: readonly string[]
  /** What a user does in the app's folder before the first release. */
  readonly install?: (folder: string) => Promise<unknown>
  /** The command to schedule, if the Procfile has no scheduler. */
  readonly report?: readonly string[]
  /** It keeps its schedule itself, and so skips what is due while it moves to another server. */
  readonly hasOwnScheduler?: true
  /** Adds the column `receipts.note`, in which the job then writes "paid". */
  readonly migration: readonly Edit[]
  /** Makes the job call a function with "pdi" for "pid" in its name, before it writes anything. */
  readonly brokenJob: Edit
}

export async function applyEdit(folder: string, { file, from, to }: Edit): Promise<void> {
  const path = join(folder, file)
  if (from === undefined) return await writeFile(path, to)
  const text = await readFile(path, 'utf8')
  assert.ok(text.includes(from), `${file} lacks ${from}`)
  await writeFile(path, text.split(from).join(to))
}

const rails: Stack = {
  programs: ['bundle', 'puma', 'sidekiq'],
  install: (cwd) => promisify(execFile)('/usr/bin/bundle', ['lock', '--local'], { cwd }),
  report: ['bin/rails', 'report'],
  migration: [
    {
      file: 'db/migrate/2_add_note.rb',
      to: `class AddNote < ActiveRecord::Migration[6.1]
  def change = add_column(:receipts, :note, :text)
end`
    },
    { file: 'app/jobs/receipt_job.rb', from: 'item: name', to: 'item: name, note: "paid"' }
  ],
  brokenJob: { file: 'app/jobs/receipt_job.rb', from: 'Process.pid', to: 'Process.pdi' }
}

const django: Stack = {
  programs: ['django-admin', 'gunicorn', 'celery'],
  hasOwnScheduler: true,
  migration: [
    {
      file: 'shop/migrations/0002_note.py',
      to: `from django.db import migrations, models
class Migration(migrations.Migration):
    dependencies = [("shop", "0001_initial")]
    operations = [migrations.AddField("Receipt", "note", models.TextField(null=True))]`
    },
    { file: 'shop/models.py', from: 'pid =', to: 'note = models.TextField(null=True)\n    pid =' },
    { file: 'shop/tasks.py', from: 'item=name', to: 'item=name, note="paid"' }
  ],
  brokenJob: { file: 'shop/tasks.py', from: 'getpid', to: 'getpdi' }
}

const laravel: Stack = {
  programs: ['php'],
  migration: [
    {
      file: 'database/migrations/0001_01_01_000002_add_note.php',
      to: String.raw`<?php
use Illuminate\Support\Facades\Schema;
return new class extends Illuminate\Database\Migrations\Migration {
    public function up() { Schema::table('receipts', fn ($table) => $table->text('note')->nullable()); }
};`
    },
    { file: 'app/Jobs/WriteReceipt.php', from: "'item' =>", to: "'note' => 'paid', 'item' =>" }
  ],
  brokenJob: { file: 'app/Jobs/WriteReceipt.php', from: 'getmypid', to: 'getmypdi' }
}

const node: Stack = {
  programs: [],
  async install(folder) {
    await npm(folder, ['install', '--omit=optional', '--ignore-scripts', '--prefer-offline'])
    await prune(join(folder, 'node_modules'))
  },
  report: ['node', 'report.js'],
  migration: [
    { file: 'migrations/0002-note.sql', to: 'ALTER TABLE receipts ADD note text' },
    { file: 'worker.js', from: '$3', to: String.raw`$3, \'paid\'` }
  ],
  brokenJob: { file: 'worker.js', from: 'process.pid', to: 'process.pdi()' }
}

/** By their folder in `fixtures/examples`. */
export const stacks: Readonly<Record<string, Stack>> = {
  'rails-sidekiq': rails,
  'django-celery': django,
  'laravel-queue': laravel,
  'node-bullmq': node
}
