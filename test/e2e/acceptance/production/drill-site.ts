/** The Django shop in the versions that the drills release, and its visitors. */
import { appendFile, readFile, writeFile } from 'node:fs/promises'
import { get } from 'node:http'
import { join } from 'node:path'
import type { ProductionService } from './service.ts'

export interface ShopVersion {
  readonly version: string
  /** This page raises an exception. */
  readonly broken?: 'search' | 'report'
  /** Its migration renames a column that earlier versions read. */
  readonly isRenamed?: boolean
}

const rename = `from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("shop", "0001_initial")]
    operations = [
        migrations.AlterField(
            "item", "name", models.CharField(max_length=64, unique=True, db_column="title")
        )
    ]
`

/** As in many apps, the health check reads no table. */
const pages = (broken = ''): string => `

def page(name):
    def view(request):
        if name == "${broken}":
            raise KeyError(name)
        if name in ("search", "report"):
            Item.objects.filter(name="shoes").count()
        return HttpResponse(os.environ["VERSION"])

    return path(name, view)


urlpatterns = [page(name) for name in ("health", "about", "search", "report")]
`

/** Its `ota.json` sets no timer. */
export async function writeShop(
  service: ProductionService,
  folder: string,
  { version, broken, isRenamed = false }: ShopVersion
): Promise<void> {
  const fields = await service.build(folder, version)
  await appendFile(join(folder, 'shop', 'urls.py'), pages(broken))
  if (isRenamed) {
    const path = join(folder, 'shop', 'models.py')
    const models = await readFile(path, 'utf8')
    await writeFile(path, models.replace('unique=True', 'unique=True, db_column="title"'))
    await writeFile(join(folder, 'shop', 'migrations', '0002_rename.py'), rename)
  }
  const otaJson = {
    ota: 1,
    name: 'shop',
    version,
    listen: [{ name: 'main', default: '127.0.0.1:8080' }],
    state: { class: 'external' },
    ...fields,
    start: ['gunicorn', '--bind', '127.0.0.1:${PORT}', 'shop.wsgi']
  }
  await writeFile(join(folder, 'ota.json'), JSON.stringify(otaJson))
}

/** Sends five requests a second to each node, and never retries. */
export class Shoppers {
  /** The pages that are visited in turn. */
  pages = ['about', 'about', 'search']
  /** Answers with an error, and requests without an answer. */
  errors = 0
  readonly lost: string[] = []
  /** By port, the version of the last success. */
  readonly versions = new Map<number, string>()
  readonly #timer: NodeJS.Timeout
  #sent = 0

  constructor(ports: readonly number[]) {
    this.#timer = setInterval(() => {
      const page = this.pages[this.#sent++ % this.pages.length]
      for (const port of ports) this.#visit(port, `/${page}`)
    }, 200)
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  #visit(port: number, path: string): void {
    const headers = { Host: 'shop.example.test' }
    const signal = AbortSignal.timeout(60_000)
    get({ host: '127.0.0.1', port, path, headers, agent: false, signal }, (response) => {
      if (response.statusCode !== 200) this.errors++
      else response.once('data', (body) => this.versions.set(port, String(body)))
      response.resume()
    }).on('error', (error) => this.lost.push(`${port} ${path}: ${error.message}`))
  }
}
