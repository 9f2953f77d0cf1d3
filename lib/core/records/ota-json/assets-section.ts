/** Reads the `assets` section of `ota.json`. Errors are `BAD_TREE`. */
import type { Field } from './field.ts'
import type { AssetFolder, Listen } from './types.ts'

const example = 'for example: { "/assets": "dist/assets" }'
const urlKey = /^(?:([^:/]+):)?((?:\/[\w.~@+-]+)*)\/?$/

export function readAssets(
  field: Field,
  entries: readonly Listen[],
  isImage: boolean
): readonly AssetFolder[] {
  if (!field.isObject) field.fail('expected an object', example)
  return field.entries(16).map(([key, value]) => {
    const [match = '', name, url = ''] = urlKey.exec(key) ?? []
    if (!match.includes('/') || hasDotSegment(url))
      field.fail(`${JSON.stringify(key)} is not a URL path`, example)
    const listen = entries.find((entry) => name === undefined || entry.name === name)?.name
    if (listen === undefined)
      return value.fail(name === undefined ? 'no listen entry' : `no listen entry "${name}"`)
    return { listen, url, folder: readFolder(value, isImage) }
  })
}

/** The top of the release is refused, since it holds the server's code. */
function readFolder(field: Field, isImage: boolean): string {
  const text = field.text(512)
  const path = text.replace(/^\.\//, '').replace(/\/$/, '')
  const form = isImage ? /^(?:\/[^/*?\\]+)+$/ : /^[^/*?\\]+(?:\/[^/*?\\]+)*$/
  if (form.test(path) && !hasDotSegment(path)) return path
  return isImage
    ? field.fail(`"${text}" is not a folder of the image`, 'use a path such as "/app/dist/assets"')
    : field.fail(`"${text}" is not a folder inside the release`, 'use a path such as "dist/assets"')
}

function hasDotSegment(path: string): boolean {
  return /(?:^|\/)\.\.?(?:\/|$)/.test(path)
}
